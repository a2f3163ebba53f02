# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha keys`: create and rotate the keys in authkeys."""

from __future__ import annotations

from pathlib import Path

import click

from ha.admin import key_harms, lifecycle
from ha.admin import keys as key_file
from ha.admin.kit.lock import OPTIONAL_TIMEOUT_S, cluster_lock
from ha.admin.kit.peers import on_each
from ha.admin.kit.progress import unfinished
from ha.admin.kit.server import require_root
from ha.admin.rotation.corosync_steps import CorosyncRotation
from ha.admin.rotation.node import Node
from ha.admin.rotation.steps import Rotation
from ha.admin.setup.keys import GENERATED, HEADER, new_keys
from ha.cli.ha.changing import show_or_refuse
from ha.cli.ha.conventions import Verbs, examples, force_option, output_option, root_option, warn_if_given
from ha.cli.ha.node_shell import open_shell
from ha.cli.ha.remote_node import show_new_key
from ha.cli.ha.server import add_verbs_of_0_3_0
from ha.cli.render import json_answer, terminal
from ha.client import remote_nodes
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cluster_layer import CHANGING_KEYS, is_corosync, refuse_on_corosync
from ha.client.source.workers import require_running_cluster
from ha.heartbeat.model.authkeys import LEGACY, Method, render
from ha.remote.io.key import key_path
from ha.rmd.io.mode import configured_layer
from ha.root import Root

_method = click.option(
    "--method", type=click.Choice(GENERATED),
    help="The first two encrypt and authenticate, hmac-sha256 only authenticates. The default is the first, but "
    "aes-256-gcm in FIPS mode, or to add to a key with that method.",
)  # fmt: skip
_dry_run = click.option("--dry-run", is_flag=True, help="Print what would change, and write nothing.")


@click.group(cls=Verbs)
def keys() -> None:
    """Create and change the cluster's keys (authkeys).

    \b
    `ha keys rotate` changes the key of a running cluster. Without ssh:
      1. ha keys add             on one node; copy authkeys to the others
      2. ha keys use NUMBER      on every node, when all have the new key
      3. ha keys remove NUMBER   on every node, to refuse the old key

    A running node notices the changed file within two seconds. On corosync, only rotate and remote apply.
    """


@keys.command(epilog=examples("ha keys rotate"))
@click.option("--method", type=click.Choice(GENERATED), help="The new key's method (default: the present one).")
@_dry_run
@root_option
def rotate(method: Method | None, dry_run: bool, root: Root) -> None:
    """Give all nodes a new key, without interrupting the cluster.

    All nodes must be online; the others are reached by ssh (or HA_SSH). Afterwards every former key is refused. If the
    command is interrupted, run it again. That also brings back a node that has booted with the wrong key meanwhile.
    The key of the remote nodes stays as it is.
    """
    require_running_cluster("ha keys rotate")
    require_root(root)
    shell, active = open_shell(root, root.node_name()), lifecycle.active_nodes(root)
    with cluster_lock(shell, "ha keys rotate", dry_run=dry_run) as lock:
        lock.check(active)  # first, because a roll may be why a node is away
        # On corosync, a node that is away but answers may have booted with another key, which the rotation replaces.
        away = set(lifecycle.configured_nodes(root)) - set(active) if is_corosync(root) else set()
        answering, _ = on_each(lambda node: shell.reach(node, OPTIONAL_TIMEOUT_S), away)
        lock.require_free(nodes := Node(root).all_nodes(without=answering))
        rotation: Rotation | CorosyncRotation
        with terminal.progress("checking all nodes"):
            if is_corosync(root):
                warn_if_given("--method", because="on corosync")
                rotation, key = CorosyncRotation(shell, nodes), "a new key for corosync"
            else:
                rotation = Rotation(shell, nodes, method)
                key = f"key {rotation.key.number} ({rotation.key.method})"
                json_answer.add_fields(number=rotation.key.number)
        json_answer.add_fields(nodes=nodes)
        if dry_run:
            terminal.line(f"{key} would replace all others on {', '.join(nodes)}")
            return
        with unfinished(lambda: "The former key may still be valid. "), terminal.progress("changing the key"):
            rotation.run(terminal.line)
    terminal.line(f"{key} has replaced all others on {', '.join(nodes)}")


add_verbs_of_0_3_0(keys)


@keys.command(epilog=examples("ha keys generate"))
@_method
@click.option("--output", type=click.Path(), help="Write here instead of authkeys; - is standard output.")
@click.option("--force", is_flag=True, help="Replace an existing file.")
@_dry_run
@root_option
def generate(method: Method | None, output: str | None, force: bool, dry_run: bool, root: Root) -> None:
    """Write an authkeys file by hand; `ha cluster init` does that for a new cluster.

    The file has one new random key, and mode 0600. To change the key of a running cluster, use `ha keys rotate`.
    """
    generated = new_keys(method)
    key = generated.signing_key()
    if output == "-":
        warn_if_given("--force", "--dry-run", because="with --output -, which writes no file")
        terminal.print_file(HEADER + render(generated))
        return
    # A node on corosync is being set up for the built-in layer unless its ha.cf says otherwise.
    if not output and root.ha_cf.exists() and configured_layer(root) == "corosync":
        refuse_on_corosync(root, CHANGING_KEYS)
    path = Path(output) if output else root.authkeys
    if path == root.authkeys:
        key_file.require_usable(key)
    if path.exists() and not force:
        remedy = "`ha keys add` adds a key to it, --force replaces it"
        raise ClientError(Exit.EXISTS, f"{path} exists already: ", remedy)
    if dry_run:
        terminal.line(f"{path} would be written, with one new key ({key.method})")
        return
    key_file.write(path, generated)
    terminal.line(f"{path}: one new key, {key.method}. Copy the file to every node by a secure channel (scp -p).")


@keys.command(epilog=examples("ha keys remote"))
@root_option
def remote(root: Root) -> None:
    """Create /etc/pacemaker/authkey, the key for remote nodes, guest nodes and bundles.

    An existing key is never replaced.
    """
    if (path := remote_nodes.create_key(root)) is None:
        terminal.line(f"{key_path(root)} exists already, and is unchanged")
    else:
        show_new_key(path, "each remote host and guest")


@keys.command(name="list", epilog=examples("ha keys list"))
@output_option
@root_option
def list_keys(as_json: bool, root: Root) -> None:
    """List the accepted keys, without their secrets."""
    found = key_file.accepted(root)
    if as_json:
        terminal.print_json({"keys": found})
        return
    rows = []
    for key in found:
        kind = "encrypts" if key.encrypts else "for Heartbeat 3 peers only" if key.method in LEGACY else "authenticates"
        rows.append((str(key.number), key.method, "signs, accepted" if key.signs else "accepted", kind))
    terminal.table((), rows)


@keys.command(epilog=examples("ha keys add"))
@_method
@_dry_run
@root_option
def add(method: Method | None, dry_run: bool, root: Root) -> None:
    """Add a new random key on this node; `ha keys rotate` does all steps on all nodes.

    The key is accepted, but does not sign yet.
    """
    key = key_file.add(root, method, dry_run=dry_run)
    number, method = key.number, key.method
    json_answer.add_fields(number=number)
    if dry_run:
        terminal.line(f"key {number} ({method}) would be added to {root.authkeys}")
    else:
        terminal.line(
            f"key {number} ({method}) is added. Copy {root.authkeys} to every node, then: ha keys use {number}"
        )


@keys.command(epilog=examples("ha keys use 2"))
@click.argument("number", type=int)
@_dry_run
@force_option
@root_option
def use(number: int, dry_run: bool, force: bool, root: Root) -> None:
    """Sign with this key on this node; `ha keys rotate` does all steps on all nodes.

    The command refuses while a running node lacks the key.
    """
    if key_file.use(root, number, dry_run=True) != number:
        show_or_refuse(key_harms.assess_use(root, number), force=force, dry_run=dry_run)
    former = key_file.use(root, number, dry_run=dry_run)
    if former == number:
        terminal.line(f"key {number} signs already: nothing was changed")
    elif dry_run:
        terminal.line(f"key {number} would sign, and {former} would still be accepted")
    else:
        terminal.line(
            f"key {number} signs, {former} is still accepted: when all nodes use {number}, ha keys remove {former}"
        )


@keys.command(epilog=examples("ha keys remove 1"))
@click.argument("number", type=int)
@_dry_run
@force_option
@root_option
def remove(number: int, dry_run: bool, force: bool, root: Root) -> None:
    """Refuse this key on this node; `ha keys rotate` does all steps on all nodes.

    The command refuses while a running node still signs with the key.
    """
    key_file.remove(root, number, dry_run=True)
    show_or_refuse(key_harms.assess_removal(root, number), force=force, dry_run=dry_run)
    key_file.remove(root, number, dry_run=dry_run)
    terminal.line(f"key {number} would be refused" if dry_run else f"key {number} is refused from now on")
