# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster invite` and `join`."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import click

from ha.admin.setup import plan
from ha.admin.setup.invitation import (
    MAX_TEXT_BYTES,
    Content,
    Invitation,
    InvitationError,
    invite,
    read_invitation,
    same_fingerprint,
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
from ha.corosync.io import conf as corosync_conf
from ha.corosync.model.conf import CorosyncConfError
from ha.heartbeat.io import config, host_names
from ha.heartbeat.model.authkeys import AuthKeysError, render
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.node_config import COROSYNC_HA_CF, load
from ha.rmd.io.mode import cluster_layer, configured_layer
from ha.root import Root
from ha.saved_text import ConfigError, decoded
from ha.whole_file import read_text

SSH_TIMEOUT_S = 60
_ADD_TO_COROSYNC = "list a new node in corosync.conf on every node, run `corosync-cfgtool -R`, and then join"


@click.command(name="invite", epilog=examples("ha cluster invite --output invitation"))
@prefix_option
@click.option("--output", type=click.Path(path_type=Path, dir_okay=False),
              help="Write it here, mode 0600, instead of to standard output.")  # fmt: skip
def invite_command(prefix: str | None, output: Path | None) -> None:
    """Print the invitation that `ha cluster join` takes: one line, which holds the cluster's keys.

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
    files = [authkeys_file(root, content.authkeys), *node_files(root, name, text)]
    changes_layer = not is_new and _is_same_cluster_on_corosync(root, ha_cf)
    write_files(root, files, dry_run, force, changes_layer=changes_layer)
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
    files = corosync_files(root, content.corosync_conf, content.corosync_key)
    write_files(root, [*files, *node_files(root, name, content.ha_cf)], dry_run, force)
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
