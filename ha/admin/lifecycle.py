# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts the cluster software on this node or on all, and stops it here. All functions raise ClientError."""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Iterable
from typing import Protocol

from ha.admin.kit import cib_text, systemd
from ha.admin.kit.peers import on_all
from ha.admin.kit.programs import execute
from ha.admin.kit.progress import wait_while
from ha.cib.language.node_names import node_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import run_on
from ha.client.source.cib import read_cib
from ha.client.source.cluster_layer import current_view, node_settings
from ha.client.source.idle import Stalled, await_idle
from ha.client.source.workers import ask
from ha.heartbeat.msg import GetNodes, Nodes
from ha.ipc.client import NotConnected, listens
from ha.pe.view import is_there
from ha.rmd.io import pidfile
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

PROOF_WAIT_S = 5
"""How long a node that ran last is given to gain quorum, as it does without fencing or if its peer is off."""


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
        elif not is_running(self._root):
            # The unit stops the node cleanly when the machine shuts down.
            has_unit = systemd.has_units(self._root) and not execute("systemctl", "cat", systemd.HEARTBEAT).returncode
            _run("start", ["systemctl", "start", systemd.HEARTBEAT] if has_unit else _rmd(self._root))

    def stop(self, node: str) -> None:
        run_on(self._root, node, "rmd", "--stop")


def is_running(root: Root) -> bool:
    """Return True if the cluster software runs on this node."""
    path = root.run_dir / "rmd.pid"
    try:
        return bool(pidfile.holder(path))
    except OSError as error:
        raise ClientError(Exit.ERROR, f"cannot find the state of this node: {path}: {error.strerror}") from error


def check(root: Root) -> None:
    """Raise ClientError with the reason if this node could not start with its files."""
    _run("start", _rmd(root, "--check"))


def reload(root: Root) -> None:
    """Restart this node's workers with its present files, and return when it is back in the cluster."""
    _run("reload", _rmd(root, "--reload"))


def configured_nodes(root: Root) -> list[str]:
    """Return the nodes of the running cluster, or those in ha.cf or corosync.conf while this node is stopped."""
    if listens(root.socket_address("ccm")) and (view := current_view(root)) is not None:
        return sorted(view.votes)
    return list(dict.fromkeys([*node_settings(root).nodes, root.node_name()]))


def start(
    root: Root, machines: Machines, *, everywhere: bool = False, wait: bool = True, timeout_s: float = 300
) -> tuple[list[str], bool]:
    """Start this node, or all nodes at the same time, so that none is fenced for being late.

    Returns the nodes, and whether the cluster has quorum (False without `wait`).
    """
    names = configured_nodes(root) if everywhere else [root.node_name()]
    on_all(machines.start, names)
    if not wait:
        return names, False
    if everywhere:  # the cluster's list has the nodes that were added after ha.cf was written
        await_online(root, (), timeout_s)
        listed = configured_nodes(root)
        on_all(machines.start, set(listed) - set(names))
        names = listed
    return names, await_online(root, names, timeout_s)


def await_online(root: Root, names: Iterable[str], timeout_s: float) -> bool:
    """Wait until the nodes are online and the cluster is idle, and return whether it has quorum.

    Without quorum nothing can be started, so this returns as soon as the nodes are members. Without `names` it
    waits only for a membership.
    """
    deadline, wanted, has_quorum = time.monotonic() + timeout_s, set(names), False

    def obstacle() -> str:
        nonlocal has_quorum
        try:
            if wanted == {root.node_name()}:
                wait_while(lambda: (view := current_view(root)) and view.needs_proof, PROOF_WAIT_S)
            view = current_view(root)
            missing = wanted if view is None else (wanted & view.votes.keys()) - set(view.names())
            if view is not None and not missing:
                has_quorum = view.quorate
                if not wanted or not view.quorate or haresources_mode(root):
                    return ""
                cluster = cib_text.view(read_cib(root, "ha"))
                online = {node_key(each.name) for each in cluster.nodes if is_there(each)}
                missing = (wanted & view.votes.keys()) - online
                if not missing and await_idle(root, deadline, unless_stalled=True):
                    return ""
        except Stalled:
            raise
        except (ClientError, NotConnected) as error:  # the workers are still starting
            return str(error)
        return f"{', '.join(sorted(missing))} did not join" if missing else "the cluster is still busy"

    if state := wait_while(obstacle, timeout_s):
        raise ClientError(Exit.TIMEOUT, f"after {timeout_s:g} s: {state}", "see ha status and ha log show")
    return has_quorum


def stop_local(root: Root, *, wait: bool = True, timeout_s: float | None = None) -> str:
    """Stop this node, whose resources move to the others first. Return rmd's warnings, if any.

    The stop goes on if this process stops waiting for it.
    """
    output = subprocess.PIPE if wait else subprocess.DEVNULL
    stopper = subprocess.Popen(
        _rmd(root, "--stop"), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=output, text=True,
        start_new_session=True,
    )  # fmt: skip
    if not wait:
        return ""
    try:
        _, messages = stopper.communicate(timeout=timeout_s)
    except subprocess.TimeoutExpired as error:
        raise ClientError(Exit.TIMEOUT, f"the node is still stopping after {timeout_s:g} s", "see ha status") from error
    if stopper.returncode:
        raise ClientError(Exit.ERROR, f"cannot stop this node: {messages.strip()}")
    return messages.strip()


def active_nodes(root: Root) -> list[str]:
    """Return the nodes from which heartbeats arrive, with this one."""
    lines = ask(root, "heartbeat", Nodes, lambda _: GetNodes()).nodes
    return [line.node for line in lines if line.kind == "normal" and line.state in ("up", "active")]


def _rmd(root: Root, *options: str) -> list[str]:
    return [sys.executable, "-m", "ha.rmd", *(["--root", root.prefix] if root.prefix else []), *options]


def _run(purpose: str, command: list[str]) -> None:
    done = execute(*command)
    if done.returncode != 0:
        raise ClientError(Exit.ERROR, f"cannot {purpose} this node: {done.stderr.strip()}")
