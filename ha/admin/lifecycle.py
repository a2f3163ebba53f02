# SPDX-License-Identifier: GPL-2.0-or-later
"""Start and stop the cluster software, on this node or on all nodes. All functions raise ClientError."""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from typing import Protocol

from ha.admin.kit import systemd
from ha.admin.kit.peers import on_all
from ha.admin.kit.programs import execute
from ha.admin.kit.progress import wait_while
from ha.attrd.model import STOPPING
from ha.cib.language.ids import derive_id
from ha.cib.language.node_names import node_key
from ha.cib.language.xml_text import quoteattr
from ha.client import nodes
from ha.client.editing.editor import Editor
from ha.client.editing.transient import set_transient
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.outcome import Progress
from ha.client.process.remote_shell import run_on
from ha.client.proposals import Goal, Proposal, Proposer, Result, TransientValue, commit, read_cluster
from ha.client.source.cib import connect
from ha.client.source.cluster_layer import node_settings
from ha.client.source.idle import Stalled, await_idle
from ha.client.source.workers import ask, require_running_cluster
from ha.heartbeat.msg import GetNodes, Nodes
from ha.ipc.client import NotConnected, listens
from ha.pe.view import is_there
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

REPEAT_S = 2.0
PROOF_WAIT_S = 5
"""How long a node that ran last is given to gain quorum, as it does without fencing or if its peer is off."""
EXIT_TIMEOUT_S = 15
"""How long a node's processes may take to end once it has left. A node of release 0.1.0 does not end by itself."""
_NOT_RUNNING = 3
"""The exit code of `rmd --status`."""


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
    return _run("find the state of", _rmd(root, "--status"), _NOT_RUNNING) != _NOT_RUNNING


def check(root: Root) -> None:
    """Raise ClientError with the reason if this node could not start with its files."""
    _run("start", _rmd(root, "--check"))


def reload(root: Root) -> None:
    """Restart this node's workers with its present files, and return when it is back in the cluster."""
    _run("reload", _rmd(root, "--reload"))


def configured_nodes(root: Root) -> list[str]:
    """Return the nodes of the running cluster, or those in ha.cf or corosync.conf while this node is stopped."""
    if listens(root.socket_address("ccm")) and (view := nodes.current_view(root)) is not None:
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
                wait_while(lambda: (view := nodes.current_view(root)) and view.needs_proof, PROOF_WAIT_S)
            view = nodes.current_view(root)
            missing = wanted if view is None else (wanted & view.votes.keys()) - set(view.names())
            if view is not None and not missing:
                has_quorum = view.quorate
                if not wanted or not view.quorate or haresources_mode(root):
                    return ""
                online = {node_key(each.name) for each in read_cluster(root).nodes if is_there(each)}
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


def propose_emptying(root: Root, *, everywhere: bool) -> Proposal:
    """Return the plan for the resources when this node, or every node, stops."""
    require_running_cluster("stopping the cluster")
    proposer = Proposer(root)
    members = [each.name for each in proposer.editor.cluster.nodes if is_there(each) and not each.is_remote_kind]
    names = members if everywhere else [root.node_name()]
    transient = [TransientValue(name, "standby", "on") for name in names]
    return proposer.propose(*(Goal("stopped", node=name) for name in names), transient=transient)


def stop_all_resources(
    root: Root, *, timeout_s: float, on_progress: Callable[[Progress], None] | None = None
) -> Result:
    """Put all members into a standby that lasts until they leave, and wait until their resources have stopped.

    attrd writes one node at a time, and the scheduler would move resources to the nodes that are not written yet. So
    the values first go into the CIB in one write.
    """
    proposal = propose_emptying(root, everywhere=True)
    cib = connect(root, "ha")
    try:
        editor = Editor(cib)
        ids = {each.name: each.id for each in editor.cluster.nodes}
        states = "".join(_standby_state(ids[each.node]) for each in proposal.transient)
        for each in proposal.transient:
            set_transient(root, each.node, STOPPING, "true")
        return commit(
            root, proposal, timeout_s=timeout_s, on_progress=on_progress,
            before=lambda: editor.write("modify", f"<status>{states}</status>", scope="status"),
        )  # fmt: skip
    finally:
        cib.close()


def _standby_state(node_id: str) -> str:
    set_id = derive_id("status", node_id)
    pair = f'<nvpair id={quoteattr(derive_id(set_id, "standby"))} name="standby" value="on"/>'
    values = f"<instance_attributes id={quoteattr(set_id)}>{pair}</instance_attributes>"
    node = quoteattr(node_id)
    return f"<node_state id={node}><transient_attributes id={node}>{values}</transient_attributes></node_state>"


def stop_others(root: Root, machines: Machines, *, timeout_s: float) -> list[str]:
    """Stop the other members through the cluster, and return their names. `machines` ends those that stay up."""
    others = [name for name in active_nodes(root) if name != root.node_name()]
    if not haresources_mode(root):
        _shut_down(root, others, timeout_s)
        wait_while(lambda: set(others) & set(active_nodes(root)), EXIT_TIMEOUT_S)
    on_all(machines.stop, sorted(set(others) & set(active_nodes(root))))
    return others


def _shut_down(root: Root, names: list[str], timeout_s: float) -> None:
    """Request the shutdown of members, and wait until they have left.

    A new DC cancels the requests that were made for other nodes, so one that is missing from the CIB is repeated.
    """
    unrequested, due_at = names, time.monotonic()

    def still_online() -> str:
        nonlocal unrequested, due_at
        if unrequested and time.monotonic() >= due_at:
            for name in unrequested:
                set_transient(root, name, "shutdown", str(int(time.time())))
            due_at = time.monotonic() + REPEAT_S
        left = [each for each in read_cluster(root).nodes if node_key(each.name) in names and is_there(each)]
        unrequested = [each.name for each in left if not each.shutdown]
        return ", ".join(each.name for each in left)

    if late := wait_while(still_online, timeout_s):
        raise ClientError(Exit.TIMEOUT, f"{late} did not leave within {timeout_s:g} s", "see ha status")


def active_nodes(root: Root) -> list[str]:
    """Return the nodes from which heartbeats arrive, with this one."""
    lines = ask(root, "heartbeat", Nodes, lambda _: GetNodes()).nodes
    return [line.node for line in lines if line.kind == "normal" and line.state in ("up", "active")]


def _rmd(root: Root, *options: str) -> list[str]:
    return [sys.executable, "-m", "ha.rmd", *(["--root", root.prefix] if root.prefix else []), *options]


def _run(purpose: str, command: list[str], *harmless_codes: int) -> int:
    done = execute(*command)
    if done.returncode not in (0, *harmless_codes):
        raise ClientError(Exit.ERROR, f"cannot {purpose} this node: {done.stderr.strip()}")
    return done.returncode
