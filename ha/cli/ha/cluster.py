# SPDX-License-Identifier: GPL-2.0-or-later
"""The `ha cluster` group, with `init`, `invite` and `join`."""

from __future__ import annotations

import hashlib
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import click

from ha.cib.language.node_names import node_key
from ha.cib.schema import load as load_schema
from ha.cli.ha.conventions import Verbs, examples
from ha.cli.ha.lifecycle import start, stop
from ha.cli.render.terminal import warn
from ha.client import configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.setup import plan
from ha.client.setup.invitation import (
    MAX_TEXT_BYTES,
    Invitation,
    InvitationError,
    invite,
    read_invitation,
    same_fingerprint,
)
from ha.client.setup.keys import HEADER, new_keys
from ha.client.setup.own import adapt, adapt_to_newcomer, interface_of
from ha.client.setup.placing import NewFile, PlacingError, in_the_way, place
from ha.client.setup.plan import Node, PlanError
from ha.client.setup.virtualization import virtual_platform
from ha.config.cluster_findings import fences
from ha.heartbeat.io import cut_keys, host_names
from ha.heartbeat.io.config import load, load_authkeys
from ha.heartbeat.io.udp import is_own_address
from ha.heartbeat.model.authkeys import AuthKeysError, render
from ha.heartbeat.model.ha_cf import PROFILES, HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.pe.view import view_of
from ha.rmd.io.directories import DirectoryError, cluster_owner, prepare
from ha.root import Root, RootError
from ha.saved_text import ConfigError, decoded
from ha.whole_file import read_text

SSH_TIMEOUT_S = 60

_root = click.option("--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own).")
_self = click.option("--self", "self_name", metavar="NAME", help="This node's name (default: `uname -n`).")
_dry = click.option("--dry-run", is_flag=True, help="Show the files, write nothing.")


class Failed(Exception):
    """A command failed. `code` is the exit code."""

    def __init__(self, text: str, code: int) -> None:
        super().__init__(text)
        self.code = code


class Group(Verbs):
    """A command group that turns Failed into a message and an exit code."""

    def invoke(self, context: click.Context) -> object:
        try:
            return super().invoke(context)
        except Failed as error:
            click.echo(f"ha cluster: {error}", err=True)
            sys.exit(error.code)


@click.group(cls=Group)
def cluster() -> None:
    """Create, join, start and stop a cluster.

    \b
    On the first node:      ha cluster init mycluster --node alpha=192.0.2.11 --node beta=192.0.2.12
    On each other node:     ha cluster join --from alpha            (by ssh)
      or, without ssh:
        on the first node:  ha cluster invite --output invitation
        on the others:      ha cluster join invitation              (shows a fingerprint to compare)
    On every node:          systemctl enable --now heartbeat

    init and join never overwrite a file.
    """


cluster.add_command(start)
cluster.add_command(stop)


@cluster.command(epilog=examples(
    "ha cluster init web --node alpha=192.0.2.11 --node beta=192.0.2.12",
    "ha cluster init web --node alpha=192.0.2.11 --node beta=192.0.2.12 --profile vm --cib cluster.yaml",
))  # fmt: skip
@click.argument("name")
@click.option("--node", "nodes", multiple=True, required=True, metavar="NAME=ADDRESS[,ADDRESS...]",
              help="Each node, this one too, with its address on each network (or ADDRESS:PORT).")  # fmt: skip
@click.option("--profile", type=click.Choice(list(PROFILES)),
              help="How soon a silent node is declared dead: default 1 s, fast 150 ms, vm 15 s (for virtual "
              "machines and clouds).")  # fmt: skip
@click.option("--directive", "directives", multiple=True, metavar="LINE",
              help="A further line of ha.cf, such as 'bcast eth1' or 'deadtime 3'.")  # fmt: skip
@click.option("--cib", "cib_file", type=click.Path(path_type=Path, exists=True, dir_okay=False),
              help="The first configuration, as YAML or XML.")  # fmt: skip
@_self
@_root
@_dry
def init(
    name: str, nodes: Sequence[str], profile: str | None, directives: Sequence[str], cib_file: Path | None,
    self_name: str | None, prefix: str | None, dry_run: bool,
) -> None:  # fmt: skip
    """Create the first node of cluster NAME: ha.cf, new keys, the first configuration, and the directories."""
    try:
        root = Root.choose(prefix)
        if not plan.CLUSTER_NAME.fullmatch(name):
            raise PlanError(f"invalid cluster name {name!r}: expected up to 64 letters, digits, '-', '_' and '.'")
        members = tuple(plan.read_node(text) for text in nodes)
        plan.check_nodes(members)
        own = _own_node(members, self_name or root.node_name())
        ha_cf = plan.render_ha_cf(members, own, interface_of, name, profile or "default", directives)
        initial = _read(root, cib_file, members)
        cib = plan.first_cib(name, initial.xml.decode(), load_schema(), members)
    except (PlanError, RootError) as error:
        raise Failed(str(error), Exit.USAGE) from error
    for warning in initial.warnings:
        warn(warning)
    keys = HEADER + render(new_keys())
    owner = cluster_owner(root)
    data = cib + b"\n"
    signature = hashlib.sha256(data).hexdigest() + "\n"
    _write(root, [
        NewFile(root.cib_dir / "cib.xml.sig", signature.encode(), 0o600, owner),
        NewFile(root.cib_dir / "cib.xml", data, 0o600, owner),
        *_node_files(root, own.name, ha_cf, keys),
    ], dry_run)  # fmt: skip
    if not dry_run:
        if initial.secrets:
            configuration.store_secrets(root, initial.secrets, None)
        click.echo(f"{own.name} is the first node of cluster {name}. Next:")
        others = ", ".join(node.name for node in members if node != own)
        if others:
            click.echo(f"  on {others}:  ha cluster join --from {own.name}   (or: see ha cluster --help)")
        click.echo("  on every node:  ha config check && systemctl enable --now heartbeat")
        if others and initial.secrets:
            click.echo("  here, when they have joined:  cibsecret sync")
        configured = view_of(cib, 0)
        if configured.fencing_enabled and not fences(configured):
            click.echo("  then configure fencing: until that is done no resource is started")
        click.echo(f"fingerprint of the invitation: {_invitation(root).fingerprint}")
    if profile is None and "deadtime" not in parse(ha_cf, "ha.cf").parameters:
        _suggest_vm_profile(root, dry_run)


def _suggest_vm_profile(root: Root, dry_run: bool) -> None:
    """Suggest `profile vm` on a virtual machine. If the root directory has its own /sys, that one is examined."""
    platform = virtual_platform(root.path("/") if root.path("/sys").is_dir() else Path("/"))
    if platform:
        remedy = "add --profile vm" if dry_run else f"write 'profile vm' in {root.ha_cf} before other nodes join"
        click.echo(
            f"note: this machine runs on {platform}, which may pause it for several seconds. The default profile "
            f"fences a node after 1 s of silence. To wait {PROFILES['vm'].deadtime_ms // 1000} s, {remedy}.",
            err=True,  # scripts take the fingerprint from the end of standard output
        )


def _own_node(members: Sequence[Node], name: str) -> Node:
    own = next((node for node in members if node.name == node_key(name)), None)
    if own is None:
        known = " ".join(node.name for node in members)
        raise PlanError(f"this node, {name!r}, is not one of {known}: add --self NAME, or run this on one of them")
    for address in own.addresses:
        if not is_own_address(address.host):
            raise PlanError(f"{own.name}'s address {address.host} is not this machine's: is this another node?")
    return own


def _read(root: Root, path: Path | None, members: Sequence[Node]) -> configuration.Initial:
    """Read the initial configuration, and check that its secrets are readable before any file is written."""
    if path is None:
        return configuration.Initial(b"")
    try:
        initial = configuration.read_initial(root, path, [node.name for node in members])
        for secret in initial.secrets:
            configuration.value_of(secret)
    except ClientError as error:
        raise PlanError(str(error)) from error
    return initial


@cluster.command(name="invite", epilog=examples("ha cluster invite --output invitation"))
@_root
@click.option("--output", type=click.Path(path_type=Path, dir_okay=False),
              help="Write it here, mode 0600, instead of to standard output.")  # fmt: skip
def invite_command(prefix: str | None, output: Path | None) -> None:
    """Print the invitation that `ha cluster join` takes: one line, which holds the cluster's keys.

    Treat it as a password. Its fingerprint is not secret: `ha cluster join` shows it for comparison.
    """
    try:
        invitation = _invitation(Root.choose(prefix))
    except RootError as error:
        raise Failed(str(error), Exit.USAGE) from error
    if output is None:
        click.echo(invitation.to_text())
    else:
        try:
            place([NewFile(output.absolute(), invitation.to_text().encode() + b"\n", 0o600)])
        except PlacingError as error:
            raise Failed(str(error), Exit.CANNOT_CREATE) from error
    click.echo(f"fingerprint: {invitation.fingerprint}", err=True)


def _invitation(root: Root) -> Invitation:
    try:
        ha_cf, keys = load(root), load_authkeys(root)
        return invite(ha_cf.cluster, read_text(root.ha_cf), HEADER + render(keys))
    except HaCfError as error:
        raise Failed("\n".join(error.problems), Exit.CONFIGURATION) from error
    except (AuthKeysError, ConfigError, InvitationError, OSError) as error:
        raise Failed(str(error), Exit.CONFIGURATION) from error


@cluster.command(epilog=examples("ha cluster join --from alpha", "ha cluster join invitation"))
@click.argument("file", required=False)
@click.option("--from", "host", metavar="HOST", help="Ask a node for the invitation, by ssh.")
@click.option("--fingerprint", metavar="TEXT", help="What `ha cluster invite` showed; anything else is refused.")
@click.option("--bind", metavar="ADDRESS[:PORT]", help="This node's address, if the cluster's ha.cf has bindaddr.")
@click.option("--new", "is_new", is_flag=True, help="Join as a node that is yet to be added with `ha node add`.")
@_self
@_root
@_dry
def join(
    file: str | None, host: str | None, fingerprint: str | None, bind: str | None, is_new: bool,
    self_name: str | None, prefix: str | None, dry_run: bool,
) -> None:  # fmt: skip
    """Make this machine a node, with the invitation in FILE (- is standard input) or from a node.

    Compare the fingerprint with what `ha cluster invite` showed: it is asked for on a terminal, and has to be given
    with --fingerprint where there is none. An invitation that came by ssh needs none.
    """
    if (file is None) == (host is None):
        raise Failed("name the file with the invitation, or --from HOST", Exit.USAGE)
    try:
        root = Root.choose(prefix)
        invitation = read_invitation(_fetch_invitation(host) if host is not None else _read_invitation_file(str(file)))
        _verify_fingerprint(invitation, fingerprint, by_ssh=host is not None, has_stdin=file != "-")
        content = invitation.content
        ha_cf = parse(content.ha_cf, "the invitation's ha.cf")
        name = node_key(self_name or root.node_name())
        if (name in ha_cf.nodes) == is_new:
            raise PlanError(f"this node is {name!r} and the cluster's nodes are {' '.join(ha_cf.nodes)}: add --self "
                            "NAME, or use --new for an additional node only")  # fmt: skip
        address = plan.read_address(bind) if bind else None
        ha_cf = host_names.with_addresses(ha_cf, host_names.resolve(root, ha_cf))
        text = (adapt_to_newcomer if is_new else adapt)(content.ha_cf, ha_cf, address)
    except InvitationError as error:
        raise Failed(str(error), Exit.DATA_ERROR) from error
    except HaCfError as error:
        raise Failed(str(error), Exit.CONFIGURATION) from error
    except (PlanError, RootError) as error:
        raise Failed(str(error), Exit.USAGE) from error
    _write(root, _node_files(root, name, text, content.authkeys), dry_run)
    if not dry_run:
        steps = f"`ha node add {name}` on a node of the cluster, then here: " if is_new else ""
        click.echo(f"{name} {'can become' if is_new else 'is'} a node of cluster {content.cluster}. Next: {steps}"
                   "ha config check && systemctl enable --now heartbeat")  # fmt: skip


def _read_invitation_file(file: str) -> str:
    try:
        if file == "-":
            return decoded(sys.stdin.buffer.read(MAX_TEXT_BYTES + 1), "standard input", MAX_TEXT_BYTES)
        return read_text(file, MAX_TEXT_BYTES)
    except ConfigError as error:
        raise InvitationError(f"invalid invitation: {error}") from error
    except OSError as error:
        raise Failed(f"{file} cannot be read: {error}", Exit.NO_INPUT) from error


def _fetch_invitation(host: str) -> str:
    if host.startswith("-"):
        raise Failed(f"invalid host name {host!r}", Exit.USAGE)
    try:
        stdin = None if sys.stdin.isatty() else subprocess.DEVNULL
        done = subprocess.run(["ssh", host, "ha", "cluster", "invite"], stdin=stdin,
                              stdout=subprocess.PIPE, text=True, check=False, timeout=SSH_TIMEOUT_S)  # fmt: skip
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failed(f"ssh {host}: {error}", Exit.UNAVAILABLE) from error
    if done.returncode:
        raise Failed(f"ssh {host} ha cluster invite: exit status {done.returncode}", Exit.UNAVAILABLE)
    return done.stdout


def _verify_fingerprint(invitation: Invitation, given: str | None, *, by_ssh: bool, has_stdin: bool) -> None:
    known = invitation.fingerprint
    if given is not None:
        if not same_fingerprint(given, known):
            raise Failed(f"the invitation's fingerprint is {known}, not {given}: it is a different invitation, or "
                         "was changed in transit", Exit.DIGEST)  # fmt: skip
        return
    if by_ssh:
        return
    if not has_stdin or not sys.stdin.isatty():
        raise Failed(f"the invitation's fingerprint is {known}: if `ha cluster invite` showed the same, add "
                     f"--fingerprint {known}", Exit.USAGE)  # fmt: skip
    if not click.confirm(f"Fingerprint {known}: did `ha cluster invite` show the same?", err=True):
        raise Failed("nothing was written", Exit.DIGEST)


def _node_files(root: Root, name: str, ha_cf: str, keys: str) -> list[NewFile]:
    """Return the files that every node needs. ha.cf comes last, so its presence means that all were written."""
    files = [NewFile(root.authkeys, keys.encode(), 0o600, is_secret=True)]
    try:
        is_known = root.node_name() == name
    except RootError:
        is_known = False
    if not is_known:
        files.append(NewFile(root.config_dir / "nodeinfo", f"{name}\n".encode(), 0o644))
    return [*files, NewFile(root.ha_cf, ha_cf.encode(), 0o644)]


def _write(root: Root, files: list[NewFile], dry_run: bool) -> None:
    # An old CIB with a higher version would replace the cluster's.
    try:
        taken = sorted({*in_the_way(files), *(path for path in [root.cib_dir / "cib.xml"] if path.exists())})
    except OSError as error:
        raise Failed(f"{error.filename}: {error.strerror}: run as root, or give --root a directory of your own",
                     Exit.CANNOT_CREATE) from error  # fmt: skip
    if taken:
        raise Failed(f"there is a cluster here already: {', '.join(map(str, taken))}; nothing was written. "
                     "To replace it, move these files away first", Exit.EXISTS)  # fmt: skip
    if dry_run:
        for file in files:
            click.echo(f"--- {file.path} (mode {file.mode:04o})")
            click.echo("(keys, not shown)" if file.is_secret else file.data.decode().rstrip("\n"))
        return
    try:
        prepare(root)
        cut_keys.forget(root)
        place(files)
    except (DirectoryError, PlacingError) as error:
        raise Failed(str(error), Exit.CANNOT_CREATE) from error
    except OSError as error:
        raise Failed(f"{error.filename}: {error.strerror}; nothing was written", Exit.CANNOT_CREATE) from error
    for file in files:
        click.echo(f"wrote {file.path}")
