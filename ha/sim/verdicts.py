# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the production verdict of `ha status` with the truth, whenever the trace has been quiet for a while.

* With a fault, the verdict is never "well". A warning about something else could hide that it has overlooked the fault.
  So it must also raise an alarm, unless an operator has suspended the cluster's work.
* Without a fault, a converged cluster is "well", or "unchecked" if something cannot be checked. If it lacks fencing or
  has had failures, it may have warnings, but raises no alarm. Only a fence device that has failed may still count as
  broken, because the cluster learns of its repair at the next test.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence

from lxml import etree
from msgspec.structs import replace

from ha.cib.language import stop_bans
from ha.cib.language.history import FIRST_STARTS
from ha.client.status.members import online_members
from ha.client.status.model import Status
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.pe.model.cluster import Cluster
from ha.pe.view import view_of
from ha.sim.adapters.cib import segments
from ha.sim.agenda import MS
from ha.sim.cluster import QUIET_MS
from ha.sim.node import Node
from ha.sim.observing import observe, with_forecast, with_start
from ha.sim.truth import Truth
from ha.sim.world import Violation, World

REPEAT_MS = 10_000
"""The interval of further comparisons while the quiet lasts."""

FAILURES = (
    "//nvpair[starts-with(@name, 'fail-count-')]|//lrm_rsc_op[contains(@id, '_last_failure_')]"
    f"|//node_state[contains(concat(' ', @{FIRST_STARTS}), ' {stop_bans.PREFIX}')]"
)
DEVICE_FAILURES = "//lrm_resource[@class='stonith']/lrm_rsc_op[contains(@id, '_last_failure_')]"


class Verdicts:
    """Raises Violation if a verdict is wrong. The nodes take turns as the one on which the status is read."""

    def __init__(self, world: World, detection_ms: int = 0) -> None:
        """`detection_ms` is a time to notice a fault that the usual quiet does not cover."""
        self._quiet_ms = QUIET_MS + detection_ms
        self._world = world
        self.judge: Callable[[Cluster, Observations], Status] = judge
        self.compared: Counter[str] = Counter()
        """How often each verdict was compared with the truth."""

    def watch(self) -> None:
        """Compare now if the cluster is quiet, and from now on whenever it is."""
        agenda = self._world.agenda
        due_us = self._world.env.last_activity_us + self._quiet_ms * MS
        if agenda.now_us >= due_us:
            self._compare(list(self._world.nodes), is_converged=False)
            due_us = agenda.now_us + REPEAT_MS * MS
        self._wait(due_us, self._world.env.last_activity_us)

    def _wait(self, due_us: int, activity_us: int) -> None:
        """Call `watch` at `due_us`, or sooner if there has been new activity."""
        agenda = self._world.agenda
        if agenda.now_us >= due_us or self._world.env.last_activity_us != activity_us:
            self.watch()
        else:
            agenda.at(min(due_us, agenda.now_us + QUIET_MS * MS), lambda: self._wait(due_us, activity_us))

    def expect_health(self, members: Sequence[str]) -> None:
        """Compare on one of these nodes, in a cluster that has converged."""
        self._compare(members, is_converged=True)

    def status_on(self, node: Node, *, with_losses: bool = False) -> Status:
        """Return what `ha status` shows on this node now. `with_losses` adds the DC's forecast, which is expensive."""
        now_us = self._world.agenda.now_us
        cluster = view_of(_cib_of(node), (node.clock.instant(now_us) + node.clock.wall_offset_ms(now_us)) // 1000)
        observed = with_start(node, cluster, observe(self._world, node, online_members(cluster)))
        return self.judge(cluster, with_forecast(self._world, node, cluster, observed) if with_losses else observed)

    def _compare(self, names: Sequence[str], *, is_converged: bool) -> None:
        nodes = [node for name in names if _can_be_asked(node := self._world.nodes[name])]
        if not nodes:
            return
        node = nodes[self.compared.total() % len(nodes)]
        cib = etree.fromstring(_cib_of(node))
        truth = Truth(self._world, cib)
        faults = truth.faults()
        if not (faults or is_converged):
            return
        status = self.status_on(node)
        self.compared[status.verdict] += 1
        if faults:
            is_right = status.verdict != "well" and (truth.has_overrides or _raises_alarm(status))
        else:
            is_right = self._fits_health(status, truth, cib)
        if not is_right:
            shown = [*(each.text for each in status.problems), *status.unchecked, *status.waiting]
            truly = "; ".join(faults) or "all is well"
            raise Violation("verdict", f"{truly}, but the verdict on {node.name} is {status.verdict!r}: {shown}")

    def _fits_health(self, status: Status, truth: Truth, cib: etree._Element) -> bool:
        if status.verdict == "well" or (status.verdict == "unchecked" and not truth.is_checkable()):
            return True
        if self._world.switch.has_failed_check or cib.xpath(DEVICE_FAILURES):
            others = tuple(each for each in status.problems if each.check != "fencing")
            return not _raises_alarm(replace(status, problems=others))
        may_warn = truth.has_overrides or not truth.has_fencing or status.restarting or cib.xpath(FAILURES)
        return bool(may_warn) and not _raises_alarm(status)


def _can_be_asked(node: Node) -> bool:
    return not node.paused and "cib" in node.processes and bool(segments(node.host).kept)


def _cib_of(node: Node) -> bytes:
    shared = segments(node.host)
    return shared.kept[shared.newest].xml


def _raises_alarm(status: Status) -> bool:
    """Return True if `--check` fails, actions run, a node is missing, or a condition of the verdict is violated."""
    is_absent = any(node.state in ("offline", "pending") for node in status.nodes)
    return not status.passes_check or status.is_busy or is_absent or any(each.check for each in status.problems)
