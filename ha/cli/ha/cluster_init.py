# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster init`."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import get_args

import click

from ha.admin import starting
from ha.admin.kit import systemd
from ha.admin.kit.lock import cluster_lock
from ha.admin.kit.progress import unfinished
from ha.admin.nodes.creating import Creation
from ha.admin.nodes.port_test import Link, PortTest, links_of
from ha.admin.nodes.unfinished import Unfinished
from ha.admin.setup import corosync, plan
from ha.admin.setup.keys import HEADER, new_keys
from ha.admin.setup.own import interface_of
from ha.admin.setup.placing import NewFile, cib_files
from ha.admin.setup.plan import Node, PlanError
from ha.admin.setup.times import ChosenTimes, choose_times, describe_times
from ha.admin.setup.virtualization import MachineKind, machine_kind
from ha.cib.language.node_names import node_key
from ha.cib.schema import load as load_schema
from ha.cli.ha.cluster_files import (
    START,
    START_ON_COROSYNC,
    authkeys_file,
    corosync_files,
    dry_run_option,
    force_option,
    node_files,
    prefix_option,
    require_room,
    self_option,
    write_files,
)
from ha.cli.ha.conventions import examples, warn_if_given
from ha.cli.ha.joining import own_invitation
from ha.cli.ha.node_shell import announce, shell_of, timeout_option, warn_of_names
from ha.cli.render import json_answer, terminal
from ha.client import configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.cluster_findings import fences
from ha.heartbeat.io.udp import is_own_address
from ha.heartbeat.model.authkeys import render
from ha.heartbeat.model.ha_cf import PROFILES, Profile
from ha.heartbeat.model.ha_cf_parser import parse
from ha.pe.view import view_of
from ha.rmd.io.mode import ClusterLayer
from ha.root import Root


@click.command(epilog=examples(
    "ha cluster init web --all --node alpha=192.0.2.11 --node beta=192.0.2.12",
    "ha cluster init web --node alpha=192.0.2.11 --node beta=192.0.2.12 --cib cluster.yaml",
    "ha cluster init web --node alpha=192.0.2.11 --node beta=192.0.2.12 --layer corosync",
))  # fmt: skip
@click.argument("name")
@click.option("--node", "nodes", multiple=True, required=True, metavar="NAME=ADDRESS[,ADDRESS...]",
              help="Each node, this one too, with its address on each network (or ADDRESS:PORT).")  # fmt: skip
@click.option("--all", "everywhere", is_flag=True,
              help="Also set up the other nodes by ssh (or HA_SSH), start all, and enable them at boot.")  # fmt: skip
@click.option("--layer", type=click.Choice(["heartbeat", "corosync"]), default="heartbeat", show_default=True,
              help="The cluster layer. corosync must be installed on every node.")  # fmt: skip
@click.option("--profile", type=click.Choice(list(PROFILES)),
              help="How soon a silent node is declared dead: default 1 s, fast 150 ms, vm 15 s. On corosync it sets "
              "token: 3 s, 1 s, 15 s. Without it or a deadtime, physical machines get 1 s, virtual ones 7 s, and "
              "those in a cloud 15 s.")  # fmt: skip
@click.option("--machine-kind", "other_kinds", type=click.Choice(get_args(MachineKind)), multiple=True, hidden=True,
              help="The kind of another node. The Ansible role finds them out without ssh.")  # fmt: skip
@click.option("--directive", "directives", multiple=True, metavar="LINE",
              help="A further line of ha.cf, such as 'bcast eth1' or 'deadtime 3'.")  # fmt: skip
@click.option("--cib", "cib_file", type=click.Path(path_type=Path, exists=True, dir_okay=False),
              help="The first configuration, as YAML or XML.")  # fmt: skip
@self_option
@prefix_option
@dry_run_option
@force_option
@timeout_option
def init(
    name: str, nodes: Sequence[str], everywhere: bool, layer: ClusterLayer, profile: Profile | None,
    other_kinds: Sequence[MachineKind], directives: Sequence[str], cib_file: Path | None, self_name: str | None,
    prefix: str | None, dry_run: bool, force: bool, timeout: float,
) -> None:  # fmt: skip
    """Create cluster NAME, and with --all start it on all nodes.

    A node gets ha.cf, new keys, the first configuration, and the directories. Without --force, no file is replaced but
    Debian's example corosync.conf, and those of a node whose own cluster moves from corosync to the built-in layer.

    With --all, the command returns when all nodes run and have quorum. If it is interrupted, run it again. Without
    --all, it only writes the files of this node, and only this machine decides the times.
    """
    if everywhere and force:
        raise PlanError("--all works only on empty machines: ", "leave out --force, and first run: ha cluster destroy")
    if not everywhere:
        warn_if_given("--timeout", because="without --all")
    root = Root.choose(prefix)
    if not plan.CLUSTER_NAME.fullmatch(name):
        raise PlanError(f"invalid cluster name {name!r}: expected up to 64 letters, digits, '-', '_' and '.'")
    members = tuple(plan.read_node(text) for text in nodes)
    plan.check_nodes(members)
    own = _own_node(members, self_name or plan.name_among([node.name for node in members], root.node_name()))
    kinds = [machine_kind(root), *other_kinds]
    ha_cf = _render_ha_cf(name, members, own, layer, choose_times(kinds, layer, profile, directives), directives)
    initial = _read(root, cib_file, members)
    cib = plan.first_cib(name, initial.xml.decode(), load_schema(), members)
    of_directives = parse(ha_cf, "ha.cf").warnings if directives else ()
    for warning in (*of_directives, *initial.warnings):
        terminal.warn(warning)
    keeps_cib = force and cib_file is None and os.path.exists(root.cib_dir / "cib.xml")
    configured = view_of(cib, 0)
    lacks_fencing = not keeps_cib and configured.fencing_enabled and not fences(configured)

    def files_for(found_kinds: Sequence[MachineKind]) -> tuple[list[NewFile], ChosenTimes]:
        chosen = choose_times([*kinds, *found_kinds], layer, profile, directives)
        files = [
            *([] if keeps_cib else cib_files(root, cib)),
            *_layer_files(root, name, members, layer, chosen),
            *node_files(root, own.name, _render_ha_cf(name, members, own, layer, chosen, directives)),
        ]
        return files, chosen

    def store_secrets() -> None:
        if initial.secrets:
            configuration.store_secrets(root, initial.secrets, None)

    if everywhere:
        arguments = hashlib.sha256(repr((name, members, layer, ha_cf, initial.xml)).encode()).hexdigest()
        links = links_of(members, layer, parse(ha_cf, "ha.cf").udpport)
        _create_all(
            root, name, members, own, layer, links, files_for, arguments, store_secrets, timeout, dry_run=dry_run
        )
        if lacks_fencing and not dry_run:
            terminal.line("Next, add a fence device: until then no resource is started.")
    else:
        files, times = files_for(())
        _show_times(times, layer)
        write_files(root, files, dry_run, force)
        if not dry_run:
            store_secrets()
            click.echo(f"{own.name} is the first node of cluster {name}{', and keeps its CIB' * keeps_cib}. Next:")
            _show_next_steps(root, members, own, layer, lacks_fencing=lacks_fencing)


def _render_ha_cf(
    name: str, members: Sequence[Node], own: Node, layer: ClusterLayer, times: ChosenTimes, directives: Sequence[str]
) -> str:
    lines = [*times.directives, *directives]
    try:
        if layer == "corosync":
            return corosync.render_ha_cf(name, times.profile, lines)
        return plan.render_ha_cf(members, own, interface_of, name, times.profile, lines)
    except PlanError as error:
        if times.machine_kind in (None, "physical"):
            raise
        text = f"{error}\nha.cf has the {describe_times(times, layer)}. "
        raise PlanError(text, "If a directive needs other times, add --profile") from error


def _layer_files(
    root: Root, name: str, members: Sequence[Node], layer: ClusterLayer, times: ChosenTimes
) -> list[NewFile]:
    """Return new keys, and on corosync its configuration."""
    if layer == "corosync":
        return corosync_files(root, corosync.render_corosync_conf(members, name, times.token_ms), corosync.new_key())
    return [authkeys_file(root, HEADER + render(new_keys()))]


def _create_all(
    root: Root, name: str, members: Sequence[Node], own: Node, layer: ClusterLayer, links: Sequence[Link],
    files_for: Callable[[Sequence[MachineKind]], tuple[list[NewFile], ChosenTimes]], arguments: str,
    store_secrets: Callable[[], None], timeout_s: float, *, dry_run: bool,
) -> None:  # fmt: skip
    """Write this node's files, and finish the cluster.

    `files_for` gets the kinds of the other machines, which change only the times in the files. `arguments` tells an
    interrupted run of this command from others.
    """
    files, _ = files_for(())
    shell, names = shell_of(root, own.name, "init --all"), [each.name for each in members]
    record = Unfinished(root, "init", own.name)
    with (
        cluster_lock(shell, "ha cluster init NAME --node NODE --all", dry_run=dry_run) as lock,
        ClientError.wrapping(OSError, Exit.IO_ERROR),
    ):
        begun = record.load()
        has_begun = begun is not None and begun.arguments == arguments and root.ha_cf.exists()
        if begun is not None and not root.ha_cf.exists() and not dry_run:  # ha.cf is written last
            for file in files:
                file.path.unlink(missing_ok=True)
        if not has_begun:
            require_room(root, files)
        announce(f"checking {', '.join(names)}")
        with terminal.progress("checking the machines"):
            work = Creation(shell, name, members, layer, timeout_s, has_begun=has_begun)
            lock.require_free(names)
            ports = PortTest(shell, links, announce)
            terminal.warn(*work.warnings, *ports.warnings())
        json_answer.add_fields(nodes=names)
        files, times = files_for(work.other_kinds)
        _show_times(times, layer)
        if not has_begun:
            if not dry_run:
                record.begin(arguments=arguments)
            write_files(root, files, dry_run, force=False)
        if dry_run:
            terminal.line(f"The cluster would be set up and started on {', '.join(names)}.")
            return
        with unfinished(lambda: "The cluster is not complete yet. "), terminal.progress("starting all nodes"):
            store_secrets()
            with ports.explaining():
                work.run(lambda nodes: starting.await_quorum(root, nodes, timeout_s), terminal.line, announce)
        record.end()
    warn_of_names(shell)
    if not root.prefix and not systemd.has_units(root):
        terminal.warn("this machine has no systemd, so enable the init script heartbeat on every node yourself")
    terminal.line(f"cluster {name} runs on {', '.join(names)}, with quorum")


def _show_next_steps(root: Root, members: Sequence[Node], own: Node, layer: str, *, lacks_fencing: bool) -> None:
    if others := ", ".join(node.name for node in members if node != own):
        click.echo(f"  on {others}:  ha cluster join --from {own.name}   (or: see ha cluster --help)")
    click.echo(f"  on every node:  {START_ON_COROSYNC if layer == 'corosync' else START}")
    if lacks_fencing:
        click.echo("  then configure fencing: until that is done no resource is started")
    fingerprint = own_invitation(root).fingerprint
    json_answer.add_fields(fingerprint=fingerprint)
    click.echo(f"fingerprint of the invitation: {fingerprint}")


def _show_times(times: ChosenTimes, layer: ClusterLayer) -> None:
    if text := describe_times(times, layer):
        json_answer.add_fields(machine_kind=times.machine_kind, times=text)
        terminal.line(text)


def _own_node(members: Sequence[Node], name: str) -> Node:
    own = next((node for node in members if node.name == node_key(name)), None)
    if own is None:
        known = " ".join(node.name for node in members)
        raise PlanError(f"this node, {name!r}, is not one of {known}: ", "add --self NAME, or run this on one of them")
    for address in own.addresses:
        if not is_own_address(address.host):
            text = f"{own.name}'s address {address.host} is not this machine's: "
            raise PlanError(text, "correct it in --node, or add --self NAME if this is another node")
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
