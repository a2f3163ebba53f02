# SPDX-License-Identifier: GPL-2.0-or-later
"""The `ha cluster` group, with `init`, `invite` and `join`."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import click

from ha.admin.setup import corosync, plan
from ha.admin.setup.invitation import (
    MAX_TEXT_BYTES,
    Content,
    Invitation,
    InvitationError,
    invite,
    read_invitation,
    same_fingerprint,
)
from ha.admin.setup.keys import HEADER, new_keys
from ha.admin.setup.own import adapt, adapt_to_newcomer, interface_of
from ha.admin.setup.placing import NewFile, PlacingError, cib_files, in_the_way, place, place_instead
from ha.admin.setup.plan import Node, PlanError
from ha.admin.setup.virtualization import virtual_platform
from ha.cib.language.node_names import node_key
from ha.cib.schema import load as load_schema
from ha.cli.ha.adoption import adopt, hand_back
from ha.cli.ha.backup import backup, destroy, restore
from ha.cli.ha.conventions import Verbs, examples, warn_if_given
from ha.cli.ha.lifecycle import start, stop
from ha.cli.ha.roll import roll
from ha.cli.ha.server import add_verbs_of_0_3_0, serve
from ha.cli.render import json_answer, terminal
from ha.client import configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.cluster_findings import fences
from ha.corosync.io import conf as corosync_conf
from ha.corosync.model.conf import CorosyncConfError
from ha.heartbeat.io import config, cut_keys, host_names
from ha.heartbeat.io.udp import is_own_address
from ha.heartbeat.model.authkeys import AuthKeysError, render
from ha.heartbeat.model.ha_cf import PROFILES, HaCf, HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.node_config import COROSYNC_HA_CF, load
from ha.pe.view import view_of
from ha.rmd.io.directories import DirectoryError, prepare
from ha.rmd.io.mode import cluster_layer, configured_layer
from ha.rmd.io.pidfile import holder
from ha.root import Root, RootError
from ha.saved_text import ConfigError, decoded
from ha.whole_file import read_text

SSH_TIMEOUT_S = 60
START = "ha config check && systemctl enable --now heartbeat"
START_ON_COROSYNC = f"systemctl enable corosync && systemctl restart corosync && {START}"
"""Debian starts corosync with its example file at installation, so it needs a restart."""
_ADD_TO_COROSYNC = "list a new node in corosync.conf on every node, run `corosync-cfgtool -R`, and then join"

_root = click.option("--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own).")
_self = click.option("--self", "self_name", metavar="NAME", help="This node's name (default: `uname -n`).")
_dry = click.option("--dry-run", is_flag=True, help="Show the files, write nothing.")
_force = click.option("--force", is_flag=True, help="On corosync: replace this node's files, keeping them as NAME.old.")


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
@_self
@_root
@_dry
@_force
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
        files = _corosync_files(root, conf, corosync.new_key())
    else:
        ha_cf = plan.render_ha_cf(members, own, interface_of, name, profile or "default", directives)
        files = [_authkeys_file(root, HEADER + render(new_keys()))]
    initial = _read(root, cib_file, members)
    cib = plan.first_cib(name, initial.xml.decode(), load_schema(), members)
    of_directives = parse(ha_cf, "ha.cf").warnings if directives else ()
    for warning in (*of_directives, *initial.warnings):
        terminal.warn(warning)
    keeps_cib = force and cib_file is None and os.path.exists(root.cib_dir / "cib.xml")
    files = [*([] if keeps_cib else cib_files(root, cib)), *files, *_node_files(root, own.name, ha_cf)]
    _write(root, files, dry_run, force)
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
        fingerprint = _invitation(root).fingerprint
        json_answer.add_fields(fingerprint=fingerprint)
        click.echo(f"fingerprint of the invitation: {fingerprint}")
    if layer == "heartbeat" and profile is None and "deadtime" not in parse(ha_cf, "ha.cf").parameters:
        _suggest_vm_profile(root, dry_run)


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


@cluster.command(name="invite", epilog=examples("ha cluster invite --output invitation"))
@_root
@click.option("--output", type=click.Path(path_type=Path, dir_okay=False),
              help="Write it here, mode 0600, instead of to standard output.")  # fmt: skip
def invite_command(prefix: str | None, output: Path | None) -> None:
    """Print the invitation that `ha cluster join` takes: one line, which holds the cluster's keys.

    Treat it as a password. Its fingerprint is not secret: `ha cluster join` shows it for comparison.
    """
    invitation = _invitation(Root.choose(prefix))
    json_answer.add_fields(fingerprint=invitation.fingerprint)
    if output is None:
        json_answer.add_fields(invitation=invitation.to_text())
        click.echo(invitation.to_text())
    else:
        with ClientError.wrapping(PlacingError, Exit.CANNOT_CREATE):
            place([NewFile(output.absolute(), invitation.to_text().encode() + b"\n", 0o600)])
    click.echo(f"fingerprint: {invitation.fingerprint}", err=True)


def _invitation(root: Root) -> Invitation:
    """Return the invitation to the cluster of this node's next start, whichever layer it runs on now."""
    try:
        ha_cf = config.load(root) if configured_layer(root) == "heartbeat" else load(root)
        if ha_cf.cluster_layer == "corosync":
            return _corosync_invitation(root, ha_cf.cluster)
        return invite(ha_cf.cluster, read_text(root.ha_cf), HEADER + render(config.load_authkeys(root)))
    except (AuthKeysError, ConfigError, HaCfError, InvitationError, OSError) as error:
        raise ClientError(Exit.CONFIGURATION, str(error)) from error


def _corosync_invitation(root: Root, name: str) -> Invitation:
    conf = corosync_conf.read(root)
    keyfile = conf.values.get("totem.keyfile", "")
    if keyfile and root.corosync_authkey not in (Path(keyfile), Path(root.prefix + keyfile)):
        remedy = "copy that file, corosync.conf and ha.cf to the node"
        raise InvitationError(f"corosync's key is in {keyfile}: ", remedy)
    key = root.corosync_authkey.read_bytes() if os.path.lexists(root.corosync_authkey) else b""
    return invite(name, read_text(root.ha_cf) if root.ha_cf.exists() else COROSYNC_HA_CF, "", conf.text, key)


@cluster.command(epilog=examples("ha cluster join --from alpha", "ha cluster join invitation"))
@click.argument("file", required=False)
@click.option("--from", "host", metavar="HOST", help="Ask a node for the invitation, by ssh.")
@click.option("--fingerprint", metavar="TEXT", help="What `ha cluster invite` showed; anything else is refused.")
@click.option("--bind", metavar="ADDRESS[:PORT]", help="This node's address, if the cluster's ha.cf has bindaddr.")
@click.option("--new", "is_new", is_flag=True, help="Join as a node that is yet to be added with `ha node add`.")
@_self
@_root
@_dry
@_force
def join(
    file: str | None, host: str | None, fingerprint: str | None, bind: str | None, is_new: bool,
    self_name: str | None, prefix: str | None, dry_run: bool, force: bool,
) -> None:  # fmt: skip
    """Make this machine a node, with the invitation in FILE (- is standard input) or from a node.

    Compare the fingerprint with what `ha cluster invite` showed: it is asked for on a terminal, and has to be given
    with --fingerprint where there is none. An invitation that came by ssh needs none.

    A node on corosync, running or not, can join its own cluster on the built-in layer. It keeps its CIB, and its
    former ha.cf as ha.cf.old. The layer changes at its next start.
    """
    if (file is None) == (host is None):
        raise ClientError(Exit.USAGE, "name the file with the invitation, or --from HOST")
    root = Root.choose(prefix)
    invitation = read_invitation(_fetch_invitation(host) if host is not None else _read_invitation_file(str(file)))
    _verify_fingerprint(invitation, fingerprint, by_ssh=host is not None, has_stdin=file != "-")
    content = invitation.content
    ha_cf = parse(content.ha_cf, "the invitation's ha.cf")
    if ha_cf.cluster_layer == "corosync":
        if is_new or bind:
            raise PlanError("--new and --bind do not apply on corosync: ", _ADD_TO_COROSYNC)
        _join_corosync(root, content, self_name, dry_run, force)
        return
    name = node_key(self_name or root.node_name())
    if (name in ha_cf.nodes) == is_new:
        remedy = "add --self NAME, or use --new for an additional node only"
        raise PlanError(f"this node is {name!r} and the cluster's nodes are {' '.join(ha_cf.nodes)}: ", remedy)
    address = plan.read_address(bind) if bind else None
    if not any(medium.bind_address for medium in ha_cf.media):
        warn_if_given("--bind", because="on this node's ha.cf: the cluster's has no bindaddr line")
    with ClientError.wrapping(HaCfError, Exit.CONFIGURATION):
        ha_cf = host_names.with_addresses(ha_cf, host_names.resolve(root, ha_cf))
    text = (adapt_to_newcomer if is_new else adapt)(content.ha_cf, ha_cf, address)
    files = [_authkeys_file(root, content.authkeys), *_node_files(root, name, text)]
    changes_layer = not is_new and _is_same_cluster_on_corosync(root, ha_cf)
    _write(root, files, dry_run, force, changes_layer=changes_layer)
    if changes_layer and not dry_run:
        click.echo(f"{name} moves from corosync to the built-in layer at its next start. Stop every node before you "
                   "start one (docs/howto/change-layer.md)")  # fmt: skip
    elif not dry_run:
        steps = f"`ha node add {name}` on a node of the cluster, then here: " if is_new else ""
        click.echo(f"{name} {'can become' if is_new else 'is'} a node of cluster {content.cluster}. Next: {steps}"
                   f"{START}")  # fmt: skip


def _is_same_cluster_on_corosync(root: Root, invited: HaCf) -> bool:
    """Return True if this node is on corosync, in a cluster with the invitation's nodes and name."""
    if cluster_layer(root) != "corosync":
        return False
    try:
        own = corosync_conf.load(root)
    except CorosyncConfError:
        return False  # the node's files are then in the way, and are named
    return set(own.votes()) == set(invited.nodes) and own.cluster in ("", invited.cluster)


def _join_corosync(root: Root, content: Content, self_name: str | None, dry_run: bool, force: bool) -> None:
    conf, host = content.read_corosync_conf(), node_key(self_name or root.node_name())
    name = conf.find_node(host, is_exact=self_name is not None)
    if name is None:
        text = f"this node is {host!r} and the cluster's nodes are {' '.join(conf.settings().votes())}: "
        raise PlanError(text, f"add --self NAME, or {_ADD_TO_COROSYNC}")
    files = _corosync_files(root, content.corosync_conf, content.corosync_key)
    _write(root, [*files, *_node_files(root, name, content.ha_cf)], dry_run, force)
    if not dry_run:
        click.echo(f"{name} is a node of cluster {content.cluster}. Next: {START_ON_COROSYNC}")
        if (root.cib_dir / "cib.xml").exists():
            terminal.warn(f"this node keeps its CIB, which replaces the cluster's if it is newer: {root.cib_dir}")


def _read_invitation_file(file: str) -> str:
    try:
        if file == "-":
            return decoded(sys.stdin.buffer.read(MAX_TEXT_BYTES + 1), "standard input", MAX_TEXT_BYTES)
        return read_text(file, MAX_TEXT_BYTES)
    except ConfigError as error:
        raise InvitationError(f"invalid invitation: {error}") from error
    except OSError as error:
        raise ClientError(Exit.NO_INPUT, f"{file} cannot be read: {error}") from error


def _fetch_invitation(host: str) -> str:
    if host.startswith("-"):
        raise ClientError(Exit.USAGE, f"invalid host name {host!r}")
    try:
        stdin = None if sys.stdin.isatty() else subprocess.DEVNULL
        done = subprocess.run(["ssh", host, "ha", "cluster", "invite"], stdin=stdin,
                              stdout=subprocess.PIPE, text=True, check=False, timeout=SSH_TIMEOUT_S)  # fmt: skip
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ClientError(Exit.UNAVAILABLE, f"ssh {host}: {error}") from error
    if done.returncode:
        raise ClientError(Exit.UNAVAILABLE, f"ssh {host} ha cluster invite: exit status {done.returncode}")
    return done.stdout


def _verify_fingerprint(invitation: Invitation, given: str | None, *, by_ssh: bool, has_stdin: bool) -> None:
    known = invitation.fingerprint
    if given is not None:
        if not same_fingerprint(given, known):
            reason = "it is a different invitation, or was changed in transit"
            raise ClientError(Exit.DIGEST, f"the invitation's fingerprint is {known}, not {given}: {reason}")
        return
    if by_ssh:
        return
    if not has_stdin or not sys.stdin.isatty():
        remedy = f"if `ha cluster invite` showed the same, add --fingerprint {known}"
        raise ClientError(Exit.USAGE, f"the invitation's fingerprint is {known}: ", remedy)
    if not click.confirm(f"Fingerprint {known}: did `ha cluster invite` show the same?", err=True):
        raise ClientError(Exit.DIGEST, "nothing was written")


def _authkeys_file(root: Root, keys: str) -> NewFile:
    return NewFile(root.authkeys, keys.encode(), 0o600, is_secret=True)


def _corosync_files(root: Root, conf: str, key: bytes) -> list[NewFile]:
    keys = [NewFile(root.corosync_authkey, key, 0o400, is_secret=True)] if key else []
    return [*keys, NewFile(root.corosync_conf, conf.encode(), 0o644)]


def _node_files(root: Root, name: str, ha_cf: str) -> list[NewFile]:
    """Return the files that every node needs. ha.cf comes last, so its presence means that all were written."""
    files = []
    try:
        is_known = root.node_name(anew=True) == name
    except RootError:
        is_known = False
    if not is_known:
        files.append(NewFile(root.config_dir / "nodeinfo", f"{name}\n".encode(), 0o644))
    return [*files, NewFile(root.ha_cf, ha_cf.encode(), 0o644)]


def _replaced(root: Root, files: list[NewFile], force: bool) -> list[Path]:
    """Return the existing files that give way to `files`. Raises ClientError if another is in the way, and OSError."""
    is_corosync = any(file.path == root.corosync_conf for file in files)
    if force and not is_corosync:
        raise ClientError(Exit.USAGE, "--force works only for a cluster on corosync")
    if force and holder(root.run_dir / "rmd.pid") is not None:
        raise ClientError(Exit.EXISTS, "this node is running; nothing was written. ", "Stop it first: ha cluster stop")
    existing = in_the_way(files)
    cib = [path for path in [root.cib_dir / "cib.xml"] if path.exists()]
    if force:
        replaced = [path for path in existing if path.parent != root.cib_dir]
        taken = set(existing) - set(replaced)
    else:
        replaced = [root.corosync_conf] if is_corosync and corosync_conf.is_example(root) else []
        taken = {*existing, *cib} - set(replaced)  # an old CIB with a higher version would replace the cluster's
    if taken:
        remedy = "add --force, which keeps the CIB" if is_corosync and not force else "move these files away first"
        text = f"there is a cluster here already: {', '.join(map(str, sorted(taken)))}; nothing was written. "
        raise ClientError(Exit.EXISTS, text, f"To replace it, {remedy}")
    return replaced


def _write(root: Root, files: list[NewFile], dry_run: bool, force: bool, *, changes_layer: bool = False) -> None:
    try:
        replaced = in_the_way(files) if changes_layer else _replaced(root, files, force)
    except OSError as error:
        remedy = "run as root, or give --root a directory of your own"
        raise ClientError(Exit.CANNOT_CREATE, f"{error.filename}: {error.strerror}: ", remedy) from error
    json_answer.add_fields(files=[str(file.path) for file in files])
    if dry_run:
        for file in files:
            click.echo(f"--- {file.path} (mode {file.mode:04o})")
            click.echo("(keys, not shown)" if file.is_secret else file.data.decode().rstrip("\n"))
        return
    try:
        prepare(root)
        if any(file.path == root.authkeys for file in files):
            cut_keys.forget(root)
        kept = place_instead(files, replaced)
    except (DirectoryError, PlacingError) as error:
        raise ClientError(Exit.CANNOT_CREATE, str(error)) from error
    except OSError as error:
        raise ClientError(Exit.CANNOT_CREATE, f"{error.filename}: {error.strerror}; nothing was written") from error
    for file in files:
        click.echo(f"wrote {file.path}" + (f"; the former file is {kept[file.path]}" if file.path in kept else ""))
