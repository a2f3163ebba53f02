# SPDX-License-Identifier: GPL-2.0-or-later
"""The `ha cluster` group, with `init`."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

import click

from ha.admin.setup import corosync, plan
from ha.admin.setup.keys import HEADER, new_keys
from ha.admin.setup.own import interface_of
from ha.admin.setup.placing import cib_files
from ha.admin.setup.plan import Node, PlanError
from ha.admin.setup.virtualization import virtual_platform
from ha.cib.language.node_names import node_key
from ha.cib.schema import load as load_schema
from ha.cli.ha.adoption import adopt, hand_back
from ha.cli.ha.backup import backup, destroy, restore
from ha.cli.ha.cluster_files import (
    START,
    START_ON_COROSYNC,
    authkeys_file,
    corosync_files,
    dry_run_option,
    force_option,
    node_files,
    prefix_option,
    self_option,
    write_files,
)
from ha.cli.ha.conventions import Verbs, examples
from ha.cli.ha.joining import invite_command, join, own_invitation
from ha.cli.ha.lifecycle import start, stop
from ha.cli.ha.roll import roll
from ha.cli.ha.server import add_verbs_of_0_3_0, serve
from ha.cli.render import json_answer, terminal
from ha.client import configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.cluster_findings import fences
from ha.heartbeat.io.udp import is_own_address
from ha.heartbeat.model.authkeys import render
from ha.heartbeat.model.ha_cf import PROFILES
from ha.heartbeat.model.ha_cf_parser import parse
from ha.pe.view import view_of
from ha.root import Root


@click.group(cls=Verbs)
def cluster() -> None:
    """Create, start, patch and back up a cluster, or adopt one.

    \b
    On the first node:      ha cluster init mycluster --node alpha=192.0.2.11 --node beta=192.0.2.12
    On each other node:     ha cluster join --from alpha            (by ssh)
      or, without ssh:
        on the first node:  ha cluster invite --output invitation
        on the others:      ha cluster join invitation              (shows a fingerprint to compare)
    On every node:          systemctl enable --now heartbeat

    For a cluster on corosync, add --layer corosync to init. Without --force, init and join replace no file but
    Debian's example corosync.conf, and those of a node whose own cluster moves from corosync to the built-in layer.
    """


for verb in (start, stop, roll, backup, restore, destroy, adopt, hand_back, serve):
    cluster.add_command(verb)
add_verbs_of_0_3_0(cluster)


@cluster.command(epilog=examples(
    "ha cluster init web --node alpha=192.0.2.11 --node beta=192.0.2.12",
    "ha cluster init web --node alpha=192.0.2.11 --node beta=192.0.2.12 --profile vm --cib cluster.yaml",
    "ha cluster init web --node alpha=192.0.2.11 --node beta=192.0.2.12 --layer corosync",
))  # fmt: skip
@click.argument("name")
@click.option("--node", "nodes", multiple=True, required=True, metavar="NAME=ADDRESS[,ADDRESS...]",
              help="Each node, this one too, with its address on each network (or ADDRESS:PORT).")  # fmt: skip
@click.option("--layer", type=click.Choice(["heartbeat", "corosync"]), default="heartbeat", show_default=True,
              help="The cluster layer. corosync must be installed on every node.")  # fmt: skip
@click.option("--profile", type=click.Choice(list(PROFILES)),
              help="How soon a silent node is declared dead: default 1 s, fast 150 ms, vm 15 s (for virtual "
              "machines and clouds). On corosync it sets token: 3 s, 1 s, 15 s.")  # fmt: skip
@click.option("--directive", "directives", multiple=True, metavar="LINE",
              help="A further line of ha.cf, such as 'bcast eth1' or 'deadtime 3'.")  # fmt: skip
@click.option("--cib", "cib_file", type=click.Path(path_type=Path, exists=True, dir_okay=False),
              help="The first configuration, as YAML or XML.")  # fmt: skip
@self_option
@prefix_option
@dry_run_option
@force_option
def init(
    name: str, nodes: Sequence[str], layer: str, profile: str | None, directives: Sequence[str], cib_file: Path | None,
    self_name: str | None, prefix: str | None, dry_run: bool, force: bool,
) -> None:  # fmt: skip
    """Create the first node of cluster NAME: ha.cf, new keys, the first configuration, and the directories."""
    root = Root.choose(prefix)
    if not plan.CLUSTER_NAME.fullmatch(name):
        raise PlanError(f"invalid cluster name {name!r}: expected up to 64 letters, digits, '-', '_' and '.'")
    members = tuple(plan.read_node(text) for text in nodes)
    plan.check_nodes(members)
    own = _own_node(members, self_name or root.node_name())
    if layer == "corosync":
        ha_cf = corosync.render_ha_cf(name, profile or "default", directives)
        conf = corosync.render_corosync_conf(members, name, profile or "default")
        files = corosync_files(root, conf, corosync.new_key())
    else:
        ha_cf = plan.render_ha_cf(members, own, interface_of, name, profile or "default", directives)
        files = [authkeys_file(root, HEADER + render(new_keys()))]
    initial = _read(root, cib_file, members)
    cib = plan.first_cib(name, initial.xml.decode(), load_schema(), members)
    of_directives = parse(ha_cf, "ha.cf").warnings if directives else ()
    for warning in (*of_directives, *initial.warnings):
        terminal.warn(warning)
    keeps_cib = force and cib_file is None and os.path.exists(root.cib_dir / "cib.xml")
    files = [*([] if keeps_cib else cib_files(root, cib)), *files, *node_files(root, own.name, ha_cf)]
    write_files(root, files, dry_run, force)
    if not dry_run:
        if initial.secrets:
            configuration.store_secrets(root, initial.secrets, None)
        click.echo(f"{own.name} is the first node of cluster {name}{', and keeps its CIB' if keeps_cib else ''}. Next:")
        others = ", ".join(node.name for node in members if node != own)
        if others:
            click.echo(f"  on {others}:  ha cluster join --from {own.name}   (or: see ha cluster --help)")
        click.echo(f"  on every node:  {START_ON_COROSYNC if layer == 'corosync' else START}")
        if others and initial.secrets:
            click.echo("  here, when they have joined:  cibsecret sync")
        configured = view_of(cib, 0)
        if not keeps_cib and configured.fencing_enabled and not fences(configured):
            click.echo("  then configure fencing: until that is done no resource is started")
        fingerprint = own_invitation(root).fingerprint
        json_answer.add_fields(fingerprint=fingerprint)
        click.echo(f"fingerprint of the invitation: {fingerprint}")
    if layer == "heartbeat" and profile is None and "deadtime" not in parse(ha_cf, "ha.cf").parameters:
        _suggest_vm_profile(root, dry_run)


cluster.add_command(invite_command)
cluster.add_command(join)


def _suggest_vm_profile(root: Root, dry_run: bool) -> None:
    """Suggest `profile vm` on a virtual machine. If the root directory has its own /sys, that one is examined."""
    platform = virtual_platform(root.path("/") if root.path("/sys").is_dir() else Path("/"))
    if platform:
        remedy = "add --profile vm" if dry_run else f"write 'profile vm' in {root.ha_cf} before other nodes join"
        text = (
            f"this machine runs on {platform}, which may pause it for several seconds. The default profile "
            f"fences a node after 1 s of silence. To wait {PROFILES['vm'].deadtime_ms // 1000} s, {remedy}."
        )
        json_answer.add_warning(text)
        click.echo(f"note: {text}", err=True)  # scripts take the fingerprint from the end of standard output


def _own_node(members: Sequence[Node], name: str) -> Node:
    own = next((node for node in members if node.name == node_key(name)), None)
    if own is None:
        known = " ".join(node.name for node in members)
        raise PlanError(f"this node, {name!r}, is not one of {known}: ", "add --self NAME, or run this on one of them")
    for address in own.addresses:
        if not is_own_address(address.host):
            raise PlanError(f"{own.name}'s address {address.host} is not this machine's: is this another node?")
    return own


def _read(root: Root, path: Path | None, members: Sequence[Node]) -> configuration.Initial:
    """Read the initial configuration, and check that its secrets are readable before any file is written."""
    if path is None:
        return configuration.Initial(b"")
    with ClientError.wrapping(ClientError, Exit.USAGE):
        initial = configuration.read_initial(root, path, [node.name for node in members])
        for secret in initial.secrets:
            configuration.value_of(secret)
    return initial
