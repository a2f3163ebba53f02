# SPDX-License-Identifier: GPL-2.0-or-later
"""The check before a move. It asks all nodes, and changes nothing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from msgspec import Struct
from msgspec.structs import replace

from ha import __version__
from ha.admin.adoption import carried, differences, maintenance, model, readiness
from ha.admin.adoption.model import MANUAL, OTHER, Concern, Manager, NodeReport, NodeState, Record, blocker
from ha.admin.kit.cib_text import absent_nodes, parsed, view
from ha.admin.kit.lock import ClusterLock
from ha.admin.kit.peers import Peers, on_each
from ha.admin.kit.shell import REACH_TIMEOUT_S
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.problems import problem
from ha.lib.masking import mask
from ha.lib.ssh import REQUIREMENT


class Survey(Struct, frozen=True, kw_only=True):
    """A cluster before a move to `target`."""

    target: Manager
    states: dict[str, NodeState]
    concerns: tuple[Concern, ...] = ()
    record: Record | None = None
    """The record of an unfinished move, in either direction."""
    cib: bytes | None = None
    """The CIB of the old manager, or of the new one if it runs on all nodes."""
    is_whole: bool = False
    """All nodes are online under the old manager."""

    @property
    def is_blocked(self) -> bool:
        return any(each.blocks for each in self.concerns)

    @property
    def is_done(self) -> bool:
        return not self.is_blocked and self.record is None and self.runs_everywhere(self.target)

    def runs_everywhere(self, manager: Manager) -> bool:
        return all(state.manager == manager for state in self.states.values())


def survey(peers: Peers, lock: ClusterLock, target: Manager) -> Survey:
    """Check a move to `target`. Raises ClientError if this node cannot be checked, or another command holds the lock.

    In the middle of a move, the nodes only have to answer. Its own check has passed, and the way back must stay open.
    """
    own = peers.ask(peers.own, model.GetState(), NodeState)
    names = _node_names(peers, own)
    unknown_locks = lock.check(names, REACH_TIMEOUT_S)
    states, failures = on_each(lambda name: peers.ask(name, model.GetState(), NodeState), names)
    found = Survey(target=target, states=states, record=carried.newest(each.record for each in states.values()))
    concerns = [*_failed(unknown_locks | failures), *_other_releases(states)]
    found = _with_cib(peers, found, names)
    if found.is_whole or (found.record is None and not found.runs_everywhere(target)):
        concerns += _check(peers, found, names)
    return replace(found, concerns=tuple(sorted(map(_completed, concerns), key=lambda each: not each.blocks)))


def _completed(concern: Concern) -> Concern:
    subjects = (*map(mask, concern.subjects), *concern.nodes)
    record = problem("error" if concern.blocks else "warning", concern.code, subjects, concern.text)
    return replace(concern, text=mask(concern.text), subjects=record.subjects, id=record.id)


def _node_names(peers: Peers, own: NodeState) -> tuple[str, ...]:
    cib = _cib_of(peers, peers.own, is_optional=own.record is not None) if own.manager else None
    if cib is not None:
        return readiness.cluster_nodes(view(cib)) or (peers.own,)
    return own.record.nodes if own.record else (peers.own,)


def _cib_of(peers: Peers, node: str, *, is_optional: bool) -> bytes | None:
    try:
        return peers.ask(node, model.GetCib(), str).encode()
    except ClientError:
        if is_optional:
            return None  # a new manager that does not work must not prevent the way back
        raise


def _with_cib(peers: Peers, found: Survey, names: Iterable[str]) -> Survey:
    """Add the CIB. Drop the record if its move has never set maintenance mode, or if the operator has ended it."""
    manager = found.target if found.runs_everywhere(found.target) else OTHER[found.target]
    running = [name for name, state in found.states.items() if state.manager == manager]
    if not running:
        return found
    data = _cib_of(peers, peers.own if peers.own in running else running[0], is_optional=found.record is not None)
    if data is None or not found.runs_everywhere(manager):
        return replace(found, cib=data)
    cib, cluster = parsed(data), view(data)
    is_unfinished = maintenance.is_on(cib, cluster.now) or maintenance.has_overrides(cib)
    is_whole = manager != found.target and not absent_nodes(cluster, names)
    return replace(found, cib=data, record=found.record if is_unfinished else None, is_whole=is_whole)


def _check(peers: Peers, found: Survey, names: Iterable[str]) -> Iterator[Concern]:
    source = OTHER[found.target]
    absent = {name for name, state in found.states.items() if state.manager != source}
    absent.update(absent_nodes(view(found.cib), names) if found.cib else ())
    if absent:
        yield blocker(
            "node-offline", f"these nodes are not online under {source}: {', '.join(sorted(absent))}",
            f"start {source} there, or remove them from the cluster. All nodes must move together", sorted(absent),
        )  # fmt: skip
    if found.cib is None:
        return
    requests = {name: model.Check(found.target, name, found.cib.decode()) for name in found.states}
    reports, failures = on_each(lambda name: peers.ask(name, requests[name], NodeReport), requests)
    yield from _failed(failures)
    cib, cluster = parsed(found.cib), view(found.cib)
    yield from differences.concerns(found.target, cib, cluster, reports)
    yield from differences.due_actions(cib, cluster) if found.record is None else ()
    yield from _merged(reports)


def _merged(reports: Mapping[str, NodeReport]) -> Iterator[Concern]:
    """Yield each of the nodes' concerns once, with the nodes that have it."""
    nodes: dict[Concern, list[str]] = {}
    for name, report in reports.items():
        for concern in dict.fromkeys(report.concerns):
            nodes.setdefault(concern, []).append(name)
    return (replace(concern, nodes=tuple(names)) for concern, names in nodes.items())


def _failed(failures: Mapping[str, ClientError]) -> Iterator[Concern]:
    remedy = (
        f"every node needs release {__version__} of Heartbeat, and {REQUIREMENT}. "
        f"{MANUAL} also has the steps for a move by hand"
    )
    for name, error in failures.items():
        if error.code == Exit.UNAVAILABLE:
            yield blocker("unreachable", str(error), remedy, [name])
        else:
            yield blocker("node-error", str(error), "remove the cause, and check again", [name])


def _other_releases(states: Mapping[str, NodeState]) -> Iterator[Concern]:
    for name, state in states.items():
        if state.release != __version__:
            text = f"{name} has release {state.release} of Heartbeat, and this node has {__version__}"
            yield blocker("release", text, "install the same release on all nodes", [name])
