# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster invite` and `join`."""

from __future__ import annotations

import os
import re
import sys
from pathlib import Path

import click
from msgspec.structs import replace

from ha.admin.node_copy import extras
from ha.admin.setup import plan
from ha.admin.setup.invitation import (
    MAX_TEXT_BYTES,
    PREFIX,
    Content,
    Invitation,
    InvitationError,
    invitation_with,
    invite,
    read_invitation,
)
from ha.admin.setup.keys import HEADER
from ha.admin.setup.own import adapt, adapt_to_newcomer
from ha.admin.setup.placing import NewFile, PlacingError, place
from ha.admin.setup.plan import PlanError
from ha.cib.language.node_names import node_key
from ha.cli.ha.cluster_files import (
    START,
    START_ON_COROSYNC,
    authkeys_file,
    check_way,
    corosync_files,
    dry_run_option,
    force_option,
    node_files,
    prefix_option,
    self_option,
    write_files,
)
from ha.cli.ha.conventions import examples, warn_if_given
from ha.cli.render import json_answer, terminal
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import run_on
from ha.corosync.io import conf as corosync_conf
from ha.corosync.model.conf import CorosyncConfError
from ha.heartbeat.io import config, host_names
from ha.heartbeat.model.authkeys import AuthKeysError, render
from ha.heartbeat.model.authkeys import parse as parse_authkeys
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.lib.saved_text import ConfigError, decoded
from ha.lib.whole_file import read_text
from ha.node_config import COROSYNC_HA_CF, load
from ha.rmd.io.mode import cluster_layer, configured_layer
from ha.root import Root

_ADD_TO_COROSYNC = (
    "run `ha cluster add-node NAME=ADDRESS` on a node of the cluster. Without ssh, list the new node in corosync.conf "
    "on every node, run `corosync-cfgtool -R`, and then join"
)
_OF_EARLIER_RELEASE = (
    "left out all but the keys and the cluster layer's settings, because the invitation is from a release before "
    '0.4.0. If that node has stored secrets, check programs, certificates or other settings, copy them: see "What '
    'every node needs" in docs/reference/files.md'
)
_INVITATION = re.compile(rf"{re.escape(PREFIX)}[\w=-]+")


@click.command(name="invite", epilog=examples("ha cluster invite --output invitation"))
@prefix_option
@click.option("--output", type=click.Path(path_type=Path, dir_okay=False),
              help="Write it here, mode 0600, instead of to standard output.")  # fmt: skip
def invite_command(prefix: str | None, output: Path | None) -> None:
    """Print an invitation for a node; with ssh, use `ha cluster init --all` or `ha cluster add-node` instead.

    \b
    To create a cluster without ssh:
      on the first node:  ha cluster init NAME --node n1=192.0.2.11 --node n2=192.0.2.12
                          ha cluster invite --output invitation
      on the others:      ha cluster join invitation
      on every node:      systemctl enable --now heartbeat

    The invitation is one line, which holds the cluster's keys and secrets.
    Treat it as a password. Its fingerprint is not secret: `ha cluster join` shows it for comparison.
    """
    invitation = own_invitation(Root.choose(prefix))
    json_answer.add_fields(fingerprint=invitation.fingerprint)
    if output is None:
        json_answer.add_fields(invitation=invitation.to_text())
        click.echo(invitation.to_text())
    else:
        with ClientError.wrapping(PlacingError, Exit.CANNOT_CREATE):
            place([NewFile(output.absolute(), invitation.to_text().encode() + b"\n", 0o600)])
    click.echo(f"fingerprint: {invitation.fingerprint}", err=True)


def own_invitation(root: Root) -> Invitation:
    """Return the invitation to the cluster of this node's next start, whichever layer it runs on now."""
    try:
        ha_cf = config.load(root) if configured_layer(root) == "heartbeat" else load(root)
        if ha_cf.cluster_layer == "corosync":
            content = _corosync_invitation(root, ha_cf.cluster).content
        else:
            content = invite(ha_cf.cluster, read_text(root.ha_cf), HEADER + render(config.load_authkeys(root))).content
        content = replace(content, extras=extras.pack(root, content))
        if content.corosync_conf:
            _require_key_file(root, content)
        return invitation_with(content)
    except (AuthKeysError, ConfigError, HaCfError, InvitationError, OSError) as error:
        raise ClientError(Exit.CONFIGURATION, str(error)) from error


def _corosync_invitation(root: Root, name: str) -> Invitation:
    conf = corosync_conf.read(root)
    key = root.corosync_authkey.read_bytes() if os.path.lexists(root.corosync_authkey) else b""
    return invite(name, read_text(root.ha_cf) if root.ha_cf.exists() else COROSYNC_HA_CF, "", conf.text, key)


def _require_key_file(root: Root, content: Content) -> None:
    keyfile = content.read_corosync_conf().values.get("totem.keyfile", "")
    held = (root.corosync_authkey, *(root.path(each.path) for each in content.extras.entries))
    if keyfile and {Path(keyfile), Path(root.prefix + keyfile)}.isdisjoint(held):
        remedy = "copy that file, corosync.conf and ha.cf to the node"
        raise InvitationError(f"corosync's key is in {keyfile}, which the invitation cannot hold: ", remedy)


@click.command(epilog=examples("ha cluster join --from alpha", "ha cluster join invitation"))
@click.argument("file", required=False)
@click.option("--from", "host", metavar="HOST", help="Ask a node for the invitation, by ssh.")
@click.option("--fingerprint", metavar="TEXT", help="What `ha cluster invite` showed; anything else is refused.")
@click.option("--bind", metavar="ADDRESS[:PORT]", help="This node's address, if the cluster's ha.cf has bindaddr.")
@click.option("--new", "is_new", is_flag=True, help="Join as a node that is yet to be added with `ha node add`.")
@self_option
@prefix_option
@dry_run_option
@force_option
def join(
    file: str | None, host: str | None, fingerprint: str | None, bind: str | None, is_new: bool,
    self_name: str | None, prefix: str | None, dry_run: bool, force: bool,
) -> None:  # fmt: skip
    """Join by an invitation; with ssh, use `ha cluster init --all` or `ha cluster add-node` instead.

    This machine becomes a node, with the invitation in FILE (- is standard input) or from a node. Without --force,
    no file is replaced but Debian's example corosync.conf, and those of a node that changes its cluster layer.

    The node gets the cluster's settings, keys, stored secrets, check programs and certificates. A warning names each
    file that is left out, because it is too large or this machine has a different one.

    Compare the fingerprint with what `ha cluster invite` showed: it is asked for on a terminal, and has to be given
    with --fingerprint where there is none. An invitation that came by ssh needs none.

    A node on corosync, running or not, can join its own cluster on the built-in layer. It keeps its CIB, and its
    former ha.cf as ha.cf.old. The layer changes at its next start.
    """
    if (file is None) == (host is None):
        raise ClientError(Exit.USAGE, "name the file with the invitation, or --from HOST")
    root = Root.choose(prefix)
    invitation = read_invitation(_read_invitation_file(str(file)) if host is None else _fetch_invitation(root, host))
    content = _verified_content(invitation, fingerprint, by_ssh=host is not None, has_stdin=file != "-")
    ha_cf = parse(content.ha_cf, "the invitation's ha.cf")
    if ha_cf.cluster_layer == "corosync":
        if is_new or bind:
            raise PlanError("--new and --bind do not apply on corosync: ", _ADD_TO_COROSYNC)
        _join_corosync(root, invitation, content, self_name, dry_run, force)
        return
    name = node_key(self_name or plan.name_among(() if is_new else ha_cf.nodes, root.node_name()))
    if (name in ha_cf.nodes) == is_new:
        remedy = "add --self NAME, or use --new for an additional node only"
        raise PlanError(f"this node is {name!r} and the cluster's nodes are {' '.join(ha_cf.nodes)}: ", remedy)
    address = plan.read_address(bind) if bind else None
    if not any(medium.bind_address for medium in ha_cf.media):
        warn_if_given("--bind", because="on this node's ha.cf: the cluster's has no bindaddr line")
    with ClientError.wrapping(HaCfError, Exit.CONFIGURATION):
        ha_cf = host_names.with_addresses(ha_cf, host_names.resolve(root, ha_cf))
    text = (adapt_to_newcomer if is_new else adapt)(content.ha_cf, ha_cf, address)
    files = [authkeys_file(root, content.authkeys), *node_files(root, name, text)]
    changes_layer = not is_new and _is_same_cluster_on_corosync(root, ha_cf)
    _write(root, invitation, content, name, files, dry_run=dry_run, force=force, changes_layer=changes_layer)
    if refusal := config.fips_error(root, parse_authkeys(content.authkeys, "the invitation's authkeys")):
        terminal.warn(str(refusal))
    if changes_layer and not dry_run:
        click.echo(f"{name} moves from corosync to the built-in layer at its next start. Stop every node before you "
                   "start one (docs/howto/change-layer.md)")  # fmt: skip
    elif not dry_run:
        steps = f"`ha node add {name}` on a node of the cluster, then here: " if is_new else ""
        click.echo(f"{name} {'can become' if is_new else 'is'} a node of cluster {content.cluster}. Next: {steps}"
                   f"{_start_command(invitation.content)}")  # fmt: skip


def _is_same_cluster_on_corosync(root: Root, invited: HaCf) -> bool:
    """Return True if this node is on corosync, in a cluster with the invitation's nodes and name."""
    if cluster_layer(root) != "corosync":
        return False
    try:
        own = corosync_conf.load(root)
    except CorosyncConfError:
        return False  # the node's files are then in the way, and are named
    return set(own.votes()) == set(invited.nodes) and own.cluster in ("", invited.cluster)


def _join_corosync(
    root: Root, invitation: Invitation, content: Content, self_name: str | None, dry_run: bool, force: bool
) -> None:
    conf, host = content.read_corosync_conf(), node_key(self_name or root.node_name())
    name = conf.find_node(host, is_exact=self_name is not None)
    if name is None:
        text = f"this node is {host!r} and the cluster's nodes are {' '.join(conf.settings().votes())}: "
        raise PlanError(text, f"add --self NAME, or {_ADD_TO_COROSYNC}")
    files = [*corosync_files(root, content.corosync_conf, content.corosync_key), *node_files(root, name, content.ha_cf)]
    _write(root, invitation, content, name, files, dry_run=dry_run, force=force)
    if not dry_run:
        click.echo(f"{name} is a node of cluster {content.cluster}. Next: {_start_command(invitation.content)}")
        if (root.cib_dir / "cib.xml").exists():
            terminal.warn(f"this node keeps its CIB, which replaces the cluster's if it is newer: {root.cib_dir}")


def _write(
    root: Root, invitation: Invitation, content: Content, name: str, files: list[NewFile],
    *, dry_run: bool, force: bool, changes_layer: bool = False,
) -> None:  # fmt: skip
    """Write the extras of the verified `content`, and then `files`, with which the node can start."""
    check_way(root, files, force, changes_layer=changes_layer)
    with ClientError.wrapping(OSError, Exit.CANNOT_CREATE):
        delivery = extras.unpack(root, content, name, replaces=force, changes_layer=changes_layer)
        notes = [] if dry_run else delivery.carry_out(root)
    further = {root.path(each.path): each.mode for each in delivery.entries if each.data is not None}
    for path, mode in further.items():
        click.echo(f"--- {path} (mode {mode:04o})\n(not shown)" if dry_run else f"wrote {path}")
    for note in notes:
        click.echo(note)
    write_files(root, files, dry_run, force, changes_layer=changes_layer)
    terminal.warn(*delivery.warnings, *([] if changes_layer else _not_offered(invitation, content)))
    json_answer.add_fields(files=[*map(str, further), *(str(file.path) for file in files)])


def _not_offered(invitation: Invitation, verified: Content) -> list[str]:
    """Return warnings about the extras that the invitation lacks, or that the given fingerprint does not verify."""
    offered = invitation.content.extras
    lacking = [each.path for each in offered.entries if each.data is not None and not verified.extras.entries]
    lacking += ["`ha commands switch`"] if offered.commands_switched != verified.extras.commands_switched else []
    if lacking:
        names = ", ".join(name if name.isprintable() else ascii(name) for name in lacking)
        reason = "the given fingerprint is from before the node had them, and does not verify them"
        return [f"left out {names}: {reason}. Copy them, and next time give the one that `ha cluster invite` shows"]
    return [_OF_EARLIER_RELEASE] if invitation.is_of_earlier_release else []


def _start_command(content: Content) -> str:
    """Return the commands that start the node with the same units as the inviting one."""
    units = content.extras.enabled_units
    if not content.corosync_conf:
        return f"systemctl enable {' '.join(units)} && {START}" if units else START
    if not units:
        return START_ON_COROSYNC
    restarted = "corosync corosync-qdevice" if "corosync-qdevice" in units else "corosync"
    return f"systemctl enable corosync {' '.join(units)} && systemctl restart {restarted} && {START}"


def _read_invitation_file(file: str) -> str:
    try:
        if file == "-":
            return decoded(sys.stdin.buffer.read(MAX_TEXT_BYTES + 1), "standard input", MAX_TEXT_BYTES)
        return read_text(file, MAX_TEXT_BYTES)
    except ConfigError as error:
        raise InvitationError(f"invalid invitation: {error}") from error
    except OSError as error:
        raise ClientError(Exit.NO_INPUT, f"{file} cannot be read: {error}") from error


def _fetch_invitation(root: Root, host: str) -> str:
    """Return the node's invitation, without what its login scripts print."""
    try:
        output = run_on(root, host, "ha", "cluster", "invite", may_prompt=True).decode(errors="replace")
    except ClientError as error:
        if _INVITATION.search(str(error)):  # the message quotes the output, which has the keys
            raise ClientError(error.code, _INVITATION.sub("(the invitation)", str(error))) from None
        raise
    found: list[str] = _INVITATION.findall(output)
    return found[-1] if found else ""


def _verified_content(invitation: Invitation, given: str | None, *, by_ssh: bool, has_stdin: bool) -> Content:
    """Return the part of the invitation that the fingerprint verifies, or all of it if the operator or ssh does."""
    known = invitation.fingerprint
    if by_ssh:
        click.echo(f"fingerprint: {known}", err=True)
    if given is not None:
        if (part := invitation.part_with(given)) is None:
            reason = "it is a different invitation, or was changed in transit"
            raise ClientError(Exit.DIGEST, f"the invitation's fingerprint is {known}, not {given}: {reason}")
        return invitation.content if by_ssh else part
    if by_ssh:
        return invitation.content
    if not has_stdin or not sys.stdin.isatty():
        remedy = f"if `ha cluster invite` showed the same, add --fingerprint {known}"
        raise ClientError(Exit.USAGE, f"the invitation's fingerprint is {known}: ", remedy)
    if not click.confirm(f"Fingerprint {known}: did `ha cluster invite` show the same?", err=True):
        raise ClientError(Exit.DIGEST, "nothing was written")
    return invitation.content
