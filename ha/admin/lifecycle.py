# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts, reloads and stops the cluster software on a node. All functions raise ClientError."""

from __future__ import annotations

import subprocess
import sys
from typing import Protocol

from ha.admin.kit import systemd
from ha.admin.kit.programs import execute
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import wait_while
from ha.client.process.remote_shell import run_on
from ha.client.source.cluster_layer import advice_on_setting_up, current_view, node_settings
from ha.client.source.workers import ask
from ha.heartbeat.msg import GetNodes, Nodes
from ha.ipc.client import listens
from ha.rmd.io import pidfile
from ha.rmd.io.reloading import NodeReload, ReloadFailed
from ha.rmd.io.stopping import STOP_ASKED, running_rmd
from ha.root import Root

STOP_TIMEOUT_S = 300
"""How long a start waits for a stop that is in progress, unless it has a timeout of its own."""


class Machines(Protocol):
    """Starts and stops the cluster software on a node. The methods raise ClientError."""

    def start(self, node: str) -> None: ...
    def stop(self, node: str) -> None: ...


class Hosts:
    """Real machines: this one directly, the others by the remote shell."""

    def __init__(self, root: Root) -> None:
        self._root = root

    def start(self, node: str) -> None:
        if node != self._root.node_name():
            run_on(self._root, node, "ha", "cluster", "start", "--no-wait")
        else:
            start_local(self._root)

    def stop(self, node: str) -> None:
        run_on(self._root, node, "rmd", "--stop")


def is_running(root: Root) -> bool:
    """Return True if the cluster software runs on this node."""
    return bool(_pid_of_rmd(root))


def is_stopping(root: Root) -> bool:
    """Return True if this node still runs, but has begun to stop."""
    return is_running(root) and (root.run_dir / STOP_ASKED).exists()


def needs_stop(root: Root) -> bool:
    """Return True if this node runs, also if its rmd has just died and is being replaced."""
    if _pid_of_rmd(root, awaits_successor=True):
        return True
    if listens(root.socket_address("rmd")):
        text = f"rmd runs on this node, but {root.run_dir / 'rmd.pid'} has been removed or replaced: "
        raise ClientError(Exit.ERROR, text, "stop the node with `systemctl stop heartbeat`, or send SIGTERM to rmd")
    return False


def _pid_of_rmd(root: Root, *, awaits_successor: bool = False) -> int | None:
    path = root.run_dir / "rmd.pid"
    try:
        return running_rmd(root) if awaits_successor else pidfile.holder(path)
    except OSError as error:
        raise ClientError(Exit.ERROR, f"cannot find the state of this node: {path}: {error.strerror}") from error


def check(root: Root) -> None:
    """Raise ClientError with the reason if this node could not start with its files."""
    _run_for_start(_rmd(root, "--check"))


def reload(root: Root) -> None:
    """Restart this node's workers with its present files, and return when it is back in the cluster.

    rmd checks the files first. `rmd --reload` would load the code of all workers to make that check a second time.
    """
    if not (pid := _pid_of_rmd(root)):
        raise ClientError(Exit.ERROR, "cannot reload this node: rmd is not running")
    with ClientError.wrapping(ReloadFailed, Exit.ERROR):
        NodeReload(root, pid).run()


def configured_nodes(root: Root) -> list[str]:
    """Return the nodes of the running cluster, or those in ha.cf or corosync.conf while this node is stopped."""
    if listens(root.socket_address("ccm")) and (view := current_view(root)) is not None:
        return sorted(view.votes)
    return list(dict.fromkeys([*node_settings(root).nodes, root.node_name()]))


def start_local(root: Root, timeout_s: float | None = None) -> None:
    """Start this node unless it runs, and do not wait until it has joined. A stop in progress ends first."""
    await_end_of_stop(root, timeout_s or STOP_TIMEOUT_S)
    if not is_running(root):
        # The unit stops the node cleanly when the machine shuts down.
        has_unit = systemd.has_units(root) and not execute("systemctl", "cat", systemd.HEARTBEAT).returncode
        try:
            _run_for_start(["systemctl", "start", systemd.HEARTBEAT] if has_unit else _rmd(root), timeout_s)
        except ClientError as error:
            if advice := advice_on_setting_up(root):
                raise ClientError(error.code, f"{error}\n", advice) from error
            raise


def await_end_of_stop(root: Root, timeout_s: float) -> None:
    if wait_while(lambda: is_stopping(root), timeout_s):
        raise _still_stopping(timeout_s)


def _still_stopping(timeout_s: float | None) -> ClientError:
    return ClientError(Exit.TIMEOUT, f"the node is still stopping after {timeout_s:g} s", "see ha status")


def stop_local(root: Root, *, wait: bool = True, timeout_s: float | None = None) -> str:
    """Stop this node, whose resources move to the others first. Return rmd's warnings, if any.

    The stop goes on if this process stops waiting for it. Without `wait`, this returns when rmd has begun to stop.
    """
    output = subprocess.PIPE if wait else subprocess.DEVNULL
    stopper = subprocess.Popen(
        _rmd(root, "--stop"), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=output, text=True,
        start_new_session=True,
    )  # fmt: skip
    if not wait:
        if wait_while(lambda: stopper.poll() is None and not is_stopping(root), timeout_s or STOP_TIMEOUT_S):
            raise ClientError(Exit.TIMEOUT, "rmd has not begun to stop this node", "see ha log show")
        if stopper.returncode:
            raise ClientError(Exit.ERROR, "cannot stop this node", "for the cause, run: rmd --stop")
        return ""
    try:
        _, messages = stopper.communicate(timeout=timeout_s)
    except subprocess.TimeoutExpired as error:
        raise _still_stopping(timeout_s) from error
    if stopper.returncode:
        raise ClientError(Exit.ERROR, f"cannot stop this node: {messages.strip()}")
    return messages.strip()


def active_nodes(root: Root) -> list[str]:
    """Return the nodes from which heartbeats arrive, with this one."""
    lines = ask(root, "heartbeat", Nodes, lambda _: GetNodes()).nodes
    return [line.node for line in lines if line.kind == "normal" and line.state in ("up", "active")]


def _rmd(root: Root, *options: str) -> list[str]:
    return [sys.executable, "-m", "ha.rmd", *(["--root", root.prefix] if root.prefix else []), *options]


def _run_for_start(command: list[str], timeout_s: float | None = None) -> None:
    try:
        done = execute(*command, timeout_s=timeout_s)
    except subprocess.TimeoutExpired as error:
        raise ClientError(Exit.TIMEOUT, f"the node is still starting after {timeout_s:g} s", "see ha status") from error
    if done.returncode != 0:
        raise ClientError(Exit.ERROR, f"cannot start this node: {done.stderr.strip()}")
