# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster backup`, `restore` and `destroy`."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from ha.admin import lifecycle
from ha.admin.backup import archive, destroying, restoring, saving
from ha.admin.backup.node import Node
from ha.admin.kit.lock import ClusterLock, cluster_lock, run_in_turn
from ha.admin.kit.progress import unfinished
from ha.admin.kit.server import require_root
from ha.admin.kit.shell import Shell, playground_folder
from ha.admin.services import Services
from ha.cli.ha.changing import ask_to_go_ahead, carry_out, check_outage, show_plan
from ha.cli.ha.command_line import UsageError
from ha.cli.ha.conventions import DEFAULT_TIMEOUT, Duration, Mode, examples, force_option, root_option, warn_if_given
from ha.cli.ha.node_shell import open_shell
from ha.cli.render import json_answer, terminal
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.rehearsal.stop_resets import resets_by_stop
from ha.client.source.restore_maintenance import CONFIRM
from ha.client.source.workers import require_running_cluster
from ha.playground import layout
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

_dry_run = click.option("--dry-run", is_flag=True, help="Check the nodes, and change nothing.")
_timeout = click.option(
    "--timeout", type=Duration(), default=DEFAULT_TIMEOUT, show_default=True, help="How long to wait for each step."
)


@click.command(epilog=examples("ha cluster backup web.backup"))
@click.argument("file", type=click.Path(path_type=Path, readable=False))
@click.option("--force", is_flag=True, help="Replace an existing file.")
@_dry_run
@root_option
def backup(file: Path, force: bool, dry_run: bool, root: Root) -> None:
    """Save everything that a rebuilt cluster needs in FILE.

    That is the configuration, and each node's settings, keys and secrets; the other nodes are reached by ssh (or
    HA_SSH). The cluster may be running or stopped. FILE is not encrypted, and only its owner can read it.
    """
    if str(file) == "-":
        raise UsageError("a backup holds the cluster's keys, and is not printed: ", "name a file")
    shell = _shell(root)
    archive.check_target(file, replace=force)
    with terminal.progress("reading all nodes"):
        made = saving.collect(shell)
    files = {name: [each.path for each in copy.entries if each.data is not None] for name, copy in made.copies.items()}
    json_answer.add_fields(file=str(file), nodes=made.cluster.nodes, files=files)
    if dry_run:
        terminal.line(f"{file} would get the configuration and these files:")
        terminal.table((), [(name, path) for name, paths in files.items() for path in paths], indent=2)
        return
    archive.write(file, made, replace=force)
    terminal.line(f"saved {', '.join(files)} in {file}. It holds the cluster's keys: keep it safe, on another machine")


@click.command(epilog=examples("ha cluster restore web.backup", f"{CONFIRM} --dry-run", CONFIRM))
@click.argument("file", required=False, type=click.Path(path_type=Path, readable=False))
@click.option("--confirm", is_flag=True, help="Let the restored cluster start resources and fence nodes.")
@click.option("--original-is-off", is_flag=True, help="Do not search the network for the original's nodes.")
@_dry_run
@force_option
@_timeout
@root_option
def restore(
    file: Path | None, confirm: bool, original_is_off: bool, dry_run: bool, force: bool, timeout: float, root: Root
) -> None:
    """Make empty machines into the cluster that FILE holds.

    The machines need the nodes' addresses, and ssh (or HA_SSH) must reach them by the nodes' names. The command refuses
    if a node of the original cluster answers. The nodes start, but no resource starts and no node is fenced until you
    confirm. Tickets are not restored. If the command is interrupted, run it again.
    """
    if file is None and not confirm:
        raise click.UsageError("name the FILE of a backup, or give --confirm after a restore")
    require_running_cluster("ha cluster restore")
    if file is None:
        warn_if_given("--original-is-off", because="without FILE")
    elif not _restore_nodes(root, archive.read(file), timeout, seeks_original=not original_is_off, dry_run=dry_run):
        return
    elif not Services(root).is_running() or not (confirm or _agrees_to_plan(root)):
        json_answer.add_fields(confirmed=False)
        terminal.line(f"No resource starts and no node is fenced until you run this on a node: {CONFIRM}")
        return
    proposal, mode = restoring.confirmation(root), Mode(dry_run, wait=True, timeout_s=timeout, force=force)
    json_answer.add_fields(confirmed=not dry_run)
    carry_out(root, proposal, mode, "the restore is confirmed", unchanged="no restore waits for confirmation")


def _restore_nodes(root: Root, saved: archive.Backup, timeout_s: float, *, seeks_original: bool, dry_run: bool) -> bool:
    """Restore the nodes, and return True if they now run."""
    cluster, names = saved.cluster, ", ".join(saved.cluster.nodes)
    json_answer.add_fields(nodes=cluster.nodes, created=saved.created)
    _require_same_playground(root, saved)
    shell, subject = _shell(root), f"The backup of {saved.created[:16].replace('T', ' ')} UTC"
    work = restoring.Restore(saved, shell, timeout_s)
    with cluster_lock(shell, "ha cluster restore FILE", dry_run=dry_run) as lock:
        with terminal.progress(f"checking {names}"):
            lock.require_free(cluster.nodes)
            unwritten = work.check(seeks_original=seeks_original)
        if lacking := ", ".join(name for name in unwritten if name not in saved.copies):
            terminal.warn(f"the backup lacks the files and addresses of {lacking}; another node's files are used")
        terminal.warn(*work.warnings)
        if dry_run:
            terminal.line(f"{subject} would be restored on {names}.")
            return False
        with unfinished(lambda: "The restore is unfinished. "), terminal.progress(f"restoring {names}"):
            work.run(unwritten, terminal.line)
    terminal.line(f"{subject} is restored on {names}.")
    if cluster.cib is None:
        terminal.line("In haresources mode the resources start with the nodes: systemctl enable --now heartbeat")
    return cluster.cib is not None


def _require_same_playground(root: Root, saved: archive.Backup) -> None:
    if (folder := playground_folder(root)) is None:
        return
    with ClientError.wrapping(layout.PlaygroundError, Exit.UNAVAILABLE):
        ports = layout.load(folder).ports
    if any(each.port != ports.get(name) for name, copy in saved.copies.items() for each in copy.endpoints):
        text = "a playground restores only its own backups, because ha.cf has the ports of its switch"
        raise ClientError(Exit.UNIMPLEMENTED, text, "to copy a configuration, use `ha config export` and `ha apply`")


def _agrees_to_plan(root: Root) -> bool:
    if not sys.stdin.isatty():
        return False
    show_plan(restoring.confirmation(root))
    return click.confirm("Is the original cluster off, and may this one take over?", err=True)


@click.command(epilog=examples("ha cluster destroy", "ha cluster destroy --all --yes"))
@click.option("--all", "everywhere", is_flag=True, help="On every node, the others by ssh (or HA_SSH).")
@click.option("--yes", "-y", is_flag=True, help="Do not ask.")
@_dry_run
@force_option
@_timeout
@root_option
def destroy(everywhere: bool, yes: bool, dry_run: bool, force: bool, timeout: float, root: Root) -> None:
    """Remove the cluster from this node, or from all.

    The command stops the node, saves a backup in /var/backups/heartbeat, and removes the configuration, keys, secrets
    and state. It removes nothing unless every resource there is known to be stopped. Logs and the services' own files
    stay. If another destroy runs, this one waits for it. If the command is interrupted, run it again.
    """
    shell, folder = _shell(root), root.path(destroying.FOLDER)

    def check_and_destroy(lock: ClusterLock) -> None:
        with terminal.progress("checking the resources"):
            lock.check(Node(root).known_nodes())  # those that stay may be down
            work = destroying.Destroy(shell, folder, timeout, everywhere=everywhere)
            lock.require_free(work.nodes)  # with any that were added while this node was stopped
        names = ", ".join(work.nodes)
        json_answer.add_fields(nodes=work.nodes, backups=work.backups)
        if not work.nodes:
            terminal.line(f"there is no cluster on {shell.own}: nothing was changed")
            return
        if warning := resets_by_stop(root, None if everywhere else [shell.own]).warning:
            terminal.warn(warning)
        if not everywhere and lifecycle.is_running(root) and not haresources_mode(root):
            check_outage(root, Mode(dry_run, True, timeout, force), absent=[shell.own])
        if dry_run:
            terminal.line(f"The cluster would be stopped on {names}, saved in {folder}, and removed.")
            return
        if not yes:
            ask_to_go_ahead(f"stops the cluster on {names}, and removes its configuration, keys and state there")
        with unfinished(lambda: "The cluster is not removed yet. "), terminal.progress(f"destroying {names}"):
            work.run(terminal.line)
        json_answer.add_fields(backups=work.backups)
        terminal.line(f"the cluster is removed from {names}; its backup is {work.backups[0]}")
        if work.remaining and not everywhere:
            terminal.line(f"If {names} leaves for good, run on another node: ha cluster remove-node {names}")

    run_in_turn(shell, "ha cluster destroy", check_and_destroy, terminal.line, dry_run=dry_run, timeout_s=timeout)


def _shell(root: Root) -> Shell:
    require_running_cluster("this command")
    require_root(root)
    return open_shell(root, Node(root).name())
