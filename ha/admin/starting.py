# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts this node or all, and waits until they are online. All functions raise ClientError."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable

from ha.admin.kit import cib_text
from ha.admin.kit.peers import on_all
from ha.admin.lifecycle import Machines, configured_nodes
from ha.admin.stopping_all import end_stop_standby
from ha.ccm.msg import View
from ha.cib.language.node_names import node_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import wait_while
from ha.client.proposals import enumerate_names, read_cluster
from ha.client.source.cib import read_cib
from ha.client.source.cluster_layer import current_view
from ha.client.source.idle import Stalled, await_idle
from ha.client.source.workers import ask_if_running
from ha.client.status.resources import resource_statuses
from ha.crm.msg import GetState, State
from ha.ipc.client import NotConnected
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there
from ha.rmd.io.mode import haresources_mode
from ha.rmd.io.reloading import JOINED_DC_STATES
from ha.root import Root

PROOF_WAIT_S = 5
"""How long a node that ran last is given to gain quorum, as it does without fencing or if its peer is off."""
RESTART_AFTER_S, MAX_RESTARTS = 10, 3
LATE_START_S = 15
"""How long an idle cluster is given to start a resource, which may wait for a dampened attribute such as pingd."""
ANSWER_TIMEOUT_MS = 3_000
_JOINED_STATES = ("S_NOT_DC", *JOINED_DC_STATES)


def start(
    root: Root, machines: Machines, *, everywhere: bool = False, wait: bool = True, timeout_s: float = 300
) -> tuple[list[str], bool]:
    """Start this node, or all nodes at the same time, so that none is fenced for being late.

    Returns the nodes, and whether the cluster has quorum (False without `wait`). The start of all nodes fails unless
    they have quorum and run their resources.
    """
    names = configured_nodes(root) if everywhere else [root.node_name()]
    on_all(machines.start, names)
    if not wait:
        return names, False
    restarts = _Restarts(machines)
    if everywhere:  # the cluster's list has the nodes that were added after ha.cf was written
        await_online(root, (), timeout_s, restarts.on_absent)
        listed = configured_nodes(root)
        on_all(machines.start, set(listed) - set(names))
        names = listed
    has_quorum = await_online(root, names, timeout_s, restarts.on_absent)
    if haresources_mode(root):
        return names, has_quorum
    if has_quorum and end_stop_standby(root, names):
        has_quorum = await_online(root, names, timeout_s)
    if everywhere and not has_quorum:
        raise _no_quorum()
    if everywhere:
        _require_resources(root, timeout_s)
    return names, has_quorum


class _Restarts:
    """Repeats the start of nodes that stay absent. The start does nothing on a node that is about to end."""

    def __init__(self, machines: Machines) -> None:
        self._machines = machines
        self._absent_since: dict[str, float] = {}
        self._counts: Counter[str] = Counter()

    def on_absent(self, names: Collection[str]) -> None:
        now = time.monotonic()
        self._absent_since = {name: self._absent_since.get(name, now) for name in names}
        overdue = (name for name, since in self._absent_since.items() if now - since >= RESTART_AFTER_S)
        due = [name for name in overdue if self._counts[name] < MAX_RESTARTS]
        self._counts.update(due)
        self._absent_since |= dict.fromkeys(due, now)
        on_all(self._machines.start, due)


def await_online(
    root: Root, names: Iterable[str], timeout_s: float, on_absent: Callable[[Collection[str]], None] = lambda _: None
) -> bool:
    """Wait until the nodes are online and the cluster is idle, and return whether it has quorum.

    Without quorum nothing can be started, so this returns as soon as the nodes are members. Without `names` it
    waits only for a membership. After each look, `on_absent` gets the nodes that are not members.
    """
    deadline, wanted, has_quorum = time.monotonic() + timeout_s, set(names), False

    def look() -> tuple[str, set[str]]:
        """Return the obstacle, or "", and the absent nodes."""
        nonlocal has_quorum
        if wanted == {root.node_name()}:
            wait_while(lambda: (view := current_view(root)) and view.needs_proof, PROOF_WAIT_S)
        if (view := current_view(root)) is None:
            return "this node is not a member of a cluster", {root.node_name()}
        listed = wanted & view.votes.keys()
        if absent := listed - set(view.names()):
            return _not_joined(absent), absent
        has_quorum = view.quorate
        if not wanted or not view.quorate or haresources_mode(root):
            return "", set()
        if missing := listed - _online(root):
            return _not_joined(missing), set()
        if not await_idle(root, deadline, unless_stalled=True):
            return "the cluster is still busy", set()
        # The view and the CIB still list a node that has just crashed, until its deadtime has passed.
        silent = {name for name in listed if not _confirms(root, name, view)}
        return _not_joined(silent | (listed - _online(root))), set()

    def obstacle() -> str:
        try:
            text, absent = look()
        except Stalled:
            raise
        except (ClientError, NotConnected) as error:  # the workers are still starting, or the node has ended
            text, absent = str(error), {root.node_name()}
        on_absent(absent)
        return text

    if state := wait_while(obstacle, timeout_s):
        raise ClientError(Exit.TIMEOUT, f"after {timeout_s:g} s: {state}", "see ha status and ha log show")
    return has_quorum


def _not_joined(names: Collection[str]) -> str:
    return f"{', '.join(sorted(names))} did not join" if names else ""


def _online(root: Root) -> set[str]:
    """Return the nodes that the CIB shows as online, and not as shutting down."""
    cluster = cib_text.view(read_cib(root, "ha"))
    return {node_key(each.name) for each in cluster.nodes if is_there(each) and not each.shutdown}


def _confirms(root: Root, name: str, view: View) -> bool:
    """Return True if the node's crmd answers now that it is in this view, and follows a DC."""
    state = ask_if_running(root, "crmd", State, lambda id_: GetState(request_id=id_, node=name), ANSWER_TIMEOUT_MS)
    return state is not None and state.fsm in _JOINED_STATES and state.view == view.id


def stopped_resources(cluster: Cluster) -> list[str]:
    """Return the managed resources that should run, and run nowhere.

    At a site that lacks a ticket, resources are meant to wait for it, so none is returned.
    """
    granted = {name for name, ticket in cluster.tickets.items() if ticket.granted and not ticket.standby}
    constraints = cluster.document.root.iterfind("configuration/constraints/rsc_ticket")
    if any(each.get("ticket") not in granted for each in constraints):
        return []
    return [each.id for each in resource_statuses(cluster) if each.is_missing and each.managed and not each.running]


def _require_resources(root: Root, timeout_s: float) -> None:
    deadline = time.monotonic() + timeout_s

    def stopped() -> list[str]:
        with ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED):
            await_idle(root, deadline, unless_stalled=True)
        return stopped_resources(read_cluster(root))

    if names := wait_while(stopped, min(timeout_s, LATE_START_S), poll_s=0.5):
        text = f"all nodes are online, but {enumerate_names(names)} {'is' if len(names) == 1 else 'are'} not running: "
        raise ClientError(Exit.ERROR, text, f"for the reason, run: ha explain {names[0]}")


def _no_quorum() -> ClientError:
    return ClientError(Exit.QUORUM, "the cluster has no quorum", "see ha status")


def await_quorum(root: Root, names: Iterable[str], timeout_s: float) -> None:
    """Wait as `await_online` does, and fail without quorum."""
    if not await_online(root, names, timeout_s):
        raise _no_quorum()
