# SPDX-License-Identifier: GPL-2.0-or-later
"""The idle cluster from which every case starts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct

from ha.cib.language.options import ClusterOptions
from ha.cib.language.values import integer
from ha.client.fence_state.prediction import Fencer
from ha.client.forecast.convergence import ASSUMED_PROMOTION_SCORE, MAX_TRANSITIONS, Converged, Simulator
from ha.client.forecast.model import Placement
from ha.client.forecast.outcomes import instances_by_id, reasons_of
from ha.client.forecast.record import FailingStart
from ha.client.forecast.settings import Settings
from ha.client.problems import Problem, distinct, warning
from ha.crm.model.configuration import read_configuration
from ha.pe.core.status.failcounts import base_name
from ha.pe.explain.recorded_run import judge
from ha.pe.model import commitments
from ha.pe.simulate.edited_cib import PROGRAM, EditedCib
from ha.pe.view import disabled, is_there


class Baseline(Struct, frozen=True):
    """All that a worker needs to play a case."""

    cib: bytes
    settings: Settings
    now_s: int
    durations: dict[tuple[str, str], int]
    nodes: tuple[str, ...]
    """The cluster nodes that are online."""
    resources: tuple[Placement, ...]
    assumptions: tuple[str, ...]
    warnings: tuple[Problem, ...]
    starts_nothing: bool
    """Resources are enabled, but none of them runs."""
    remote_nodes: tuple[str, ...] = ()
    """The remote nodes that are online."""
    guest_hosts: dict[str, str] = {}
    """For each guest node and each node of a bundle, the node on which its machine or container runs."""
    recheck_at_s: int | None = None
    """The Unix time from which the scheduler may decide otherwise."""
    failed_starts: tuple[FailingStart, ...] = ()
    """The failing starts that the cluster would try even without a failure."""

    @property
    def promoted(self) -> frozenset[str]:
        """The primitives that have a promoted instance."""
        return frozenset(each.resource for each in self.resources if each.promoted)

    @property
    def machines(self) -> tuple[str, ...]:
        """The nodes whose loss is rehearsed. That of a guest is the failure of its resource."""
        return (*self.nodes, *self.remote_nodes)


def configuration_of(cib: EditedCib) -> Element:
    """Return the <configuration> element."""
    element = cib.root.find("configuration")
    assert element is not None, "the source has checked it"
    return element


def fencer_of(cib: EditedCib, settings: Settings, now_s: int) -> Fencer:
    """Return the prediction of fencing for this CIB as it is now."""
    return Fencer(
        cib.root,
        now_s,
        settings.fencing,
        watchdog_timeout_ms=settings.timing.watchdog_timeout_ms,
        metadata=settings.fence_agents,
        is_pair=settings.is_pair,
    )


def rehearsable(cib: Element) -> EditedCib:
    """Return a copy of a CIB whose status is ready for `settle`."""
    edited = EditedCib(etree.tostring(cib))
    etree.strip_elements(edited.root, etree.Comment)
    etree.strip_attributes(edited.status, *commitments.ATTRIBUTES)  # in an idle cluster they match the configuration
    etree.strip_attributes(edited.status, "expires")  # booth keeps renewing the tickets
    _complete_history(edited.status)
    return edited


def _complete_history(status: Element) -> None:
    """Add `on_node` to the entries of old CIBs. Without it, the scheduler cannot tell that simulated ones are newer."""
    for state in status.iterchildren("node_state"):
        for entry in state.iter("lrm_rsc_op"):
            entry.set("on_node", entry.get("on_node") or state.get("uname", ""))


def settle(xml: bytes, settings: Settings, now_s: int, *, with_warnings: bool = True) -> Baseline:
    """Let the cluster do all that it has left to do. Raises CibError.

    `with_warnings` costs one more run of the scheduler, to explain the resources that do not run.
    """
    cib = EditedCib(xml)
    durations = _durations(cib.status)
    configuration = read_configuration(configuration_of(cib), now_s)
    fencer = fencer_of(cib, settings, now_s)
    if fencer.watchdog_wait_ms:
        cib.set_option(ClusterOptions.have_watchdog.name, "true")
    was_running = cib.status.find("node_state/lrm") is not None
    end = Simulator(fencer, durations, now_s, settings.certain_failures).converge(cib)
    placements = end.census.placements
    enabled = [name for name, parts in instances_by_id(end.cluster).items() if not disabled(parts[0])]
    stopped = [name for name in enabled if not placements[name].nodes]
    warnings = distinct(each.warning for each in end.failed_starts)
    warnings += _stopped_warnings(cib, stopped, now_s, end.failed_starts) if with_warnings else ()
    if not end.is_idle:
        text = f"even without a failure, the cluster is still busy after {MAX_TRANSITIONS} transitions"
        warnings.append(warning("never-idle", (), text))
    assumptions = (*_assumptions(end, was_running), *(fencer.assumptions() if configuration.stonith_enabled else ()))
    online = [node for node in end.cluster.nodes if is_there(node) and not node.unclean]
    launchers = {node.name: node.remote.launcher for node in online if node.remote is not None}
    return Baseline(
        cib.text(), settings, now_s, durations, tuple(node.name for node in online if not node.is_remote_kind),
        tuple(placements.values()), assumptions, tuple(warnings),
        bool(enabled) and not any(each.nodes for each in placements.values()),
        tuple(node.name for node in online if node.is_remote),
        {name: host.name for name, launcher in launchers.items() if launcher for host in launcher.active},
        end.cluster.recheck_by, tuple(end.failed_starts),
    )  # fmt: skip


def _durations(status: Element) -> dict[tuple[str, str], int]:
    """Return the longest recorded time of each operation of each primitive."""
    found: dict[tuple[str, str], int] = {}
    for history in status.iter("lrm_resource"):
        for op in history.iterchildren("lrm_rsc_op"):
            took_ms = integer(op.get("exec-time"))
            if took_ms is not None and op.get("op-status") == "0" and op.get("crm-debug-origin") != PROGRAM:
                key = (base_name(history.get("id", "")), op.get("operation", ""))
                found[key] = max(found.get(key, 0), took_ms)
    return found


def _assumptions(end: Converged, was_running: bool) -> Iterator[str]:
    changed = {each.resource for each in end.performed if each.operation in ("start", "stop", "promote", "demote")}
    if was_running and changed:
        yield f"the cluster has first carried out what the configuration asks of {len(changed)} of its resources"
    if end.scored:
        names = ", ".join(sorted(end.scored))
        yield f"every instance of {names} can be promoted: it sets the score {ASSUMED_PROMOTION_SCORE} when it starts"
    if any(each.promoted for each in end.census.placements.values()):
        yield "agents do not change their promotion scores during a recovery"
    if any(node.is_remote for node in end.cluster.nodes):
        yield "every cluster node can connect to every remote node, and a lost remote node does not come back"


def _stopped_warnings(
    cib: EditedCib, stopped: list[str], now_s: int, failed: Sequence[FailingStart]
) -> Iterator[Problem]:
    """Yield one warning for each set of reasons for which enabled resources do not run."""
    if not stopped:
        return
    judged = judge(cib.root, now_s)
    instances = instances_by_id(judged.cluster)
    by_reasons: dict[str, list[str]] = {}
    for name in stopped:
        reasons = "; ".join(reason.text for reason in reasons_of(judged, instances[name], (), failed))
        by_reasons.setdefault(reasons, []).append(name)
    for reasons, names in by_reasons.items():
        text = f"not running even without a failure: {', '.join(names)}" + (f" ({reasons})" if reasons else "")
        yield warning("never-started", sorted(names), text)
