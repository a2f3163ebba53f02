# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps of a roll for one node. Each is recorded when it is finished, and is safe to repeat."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ha.admin.roll.cluster import LiveCluster
from ha.admin.roll.findings import Findings
from ha.admin.roll.hosts import Hosts
from ha.admin.roll.job import Job
from ha.admin.roll.problems import is_reported_by, new_problems, with_problems
from ha.admin.roll.replicas import lagging, last_replica_warnings, only_current_copies, usable_scores
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.problems import Problem
from ha.client.process.clock import Clock, wait_while
from ha.client.rehearsal.absence import Absence, Starts
from ha.client.source.roll_record import NodeProgress, Record
from ha.config.name_lists import listed
from ha.lib.masking import mask

POLL_S = 1.0
PROBLEM_GRACE_S = 20.0
"""How long a new problem may last in an idle cluster. An agent may set its promotion score only at its next monitor."""
PROMOTION_GRACE_S = 120.0
"""The same if the agents still have to choose an instance to promote, which can take them several monitors."""
DRILL_POLL_S = 10.0
MAX_RECORDED_FAILURE = 300


class Event(Struct, frozen=True):
    """A line of progress. "output" is from the operator's command, and "reboot" comes just before the node stops."""

    node: str
    text: str
    kind: Literal["step", "output", "reboot", "done"] = "step"
    successor: str = ""
    """Set when `node` hands the roll over to this node."""


def describe_obstacles(absences: Mapping[str, Absence]) -> list[str]:
    """Return a line for each node without which a service would stay down."""
    found = ((node, each.obstacles) for node, each in absences.items() if each.obstacles)
    return [f"a service would stay down without {node}: {'; '.join(why)}" for node, why in found]


def objection_to(absences: Mapping[str, Absence], job: Job) -> ClientError | None:
    """Return why the job may not put one of these nodes into standby, or None."""
    if lines := describe_obstacles(absences):
        return ClientError(Exit.UNSAFE, "\n".join(lines))
    unfenceable = [f"while {node} reboots, {text}" for node, each in absences.items() for text in each.unfenceable]
    if unfenceable and job.reboot and not job.force:
        remedy = "First add a fence device that the other nodes can use, or add --force."
        return ClientError(Exit.UNSAFE, "".join(f"{line}\n" for line in unfenceable), remedy)
    unknown = {node: each.unknown for node, each in absences.items() if each.unknown}
    if job.assume_promotion or not unknown:
        return None
    names = listed(name for each in unknown.values() for name in each)
    text = f"it is not known whether {names} would be promoted without {listed(unknown)}"
    remedy = "If the agent sets one only after the demotion, as mariadb does, add --assume-promotion."
    return ClientError(Exit.UNSAFE, f"{text}: no other instance has a promotion score.\n", remedy)


class Steps:
    """Takes nodes through the steps of a job. All methods raise ClientError."""

    def __init__(
        self,
        job: Job,
        cluster: LiveCluster,
        hosts: Hosts,
        report: Callable[[Event], None],
        clock: Clock = time,
        shown: Collection[str] = (),
    ) -> None:
        """`shown` has the warnings that the operator has seen already."""
        self._shown = set(shown)
        self._job, self._cluster, self._hosts, self._report, self._clock = job, cluster, hosts, report, clock

    def roll_node(self, node: str) -> Record:
        """Finish the node's steps in the recorded roll, and return the record. After the last node, it is removed."""
        record = self._cluster.load()
        if record is None or record.job != self._job.digest or (record.current and record.current.node != node):
            raise ClientError(Exit.OLD, f"stopped before {node}: the record of the roll was changed or removed")
        try:
            self._steps(record, record.current or self._begin(node))
        except ClientError as error:
            raise self.recorded(f"at {node}", error, node) from error
        record = replace(record, done=(*record.done, node), current=None)
        self._cluster.save(record)
        if set(self._cluster.nodes()) <= set(record.done):
            self._cluster.forget()
        self._cluster.await_idle(self._job.timeout_s)
        self._report(Event(node, "done", "done"))
        return record

    def with_accepted_problems(self, progress: NodeProgress) -> NodeProgress:
        """Return the progress in which the present problems are not new. That includes replicas that are late."""
        return self._with_present_problems(replace(progress, scores={}) if progress.are_replicas_late else progress)

    def _with_present_problems(self, progress: NodeProgress) -> NodeProgress:
        return with_problems(progress, self._problems(progress.node), self._cluster.nodes())

    def _begin(self, node: str) -> NodeProgress:
        self._cluster.await_idle(self._job.timeout_s)
        return self._with_present_problems(NodeProgress(node, scores=usable_scores(self._cluster.instances())))

    def _steps(self, record: Record, progress: NodeProgress) -> None:
        job, node = self._job, progress.node
        if progress.step != "return" and not job.in_place and not self._cluster.is_in_standby(node):
            progress = replace(progress, ends_standby=True)
        self._cluster.save(replace(record, current=progress))
        if progress.step == "command":
            self._prepare(progress)
            if job.command:
                self._report(Event(node, "running the command"))
                self._hosts.run_command(node, job.command, lambda line: self._report(Event(node, line, "output")))
            progress = replace(progress, step="restart", boot_id=self._hosts.boot_id(node))
            self._cluster.save(replace(record, current=progress))
        if progress.step == "restart":
            self._restart(progress)
            progress = replace(progress, step="return")
            self._cluster.save(replace(record, current=progress))
        self._return(record, progress)

    def _prepare(self, progress: NodeProgress) -> None:
        """Make sure that the cluster can do without the node now, and move its resources away."""
        node, cluster = progress.node, self._cluster
        if absent := sorted({*cluster.nodes()} - {node, *cluster.online()}):
            raise ClientError(Exit.UNSAFE, f"not online: {listed(absent)}; no second node may leave")
        if self._job.in_place:
            return
        self._await_second_copy(node)
        absences = cluster.rehearse([node])
        if objection := objection_to(absences, self._job):
            raise objection
        is_new = not cluster.is_in_standby(node)
        if is_new:
            self._require_movable(progress, frozenset(start for each in absences.values() for start in each.starts))
            for text in last_replica_warnings(cluster.instances(), node):
                self._report(Event(node, text))
            active = cluster.active_on(node)
            self._report(Event(node, f"entering standby, which stops {listed(active) or 'nothing'} there"))
        cluster.begin_standby(node)
        grace_s = PROMOTION_GRACE_S if any(each.unknown for each in absences.values()) else PROBLEM_GRACE_S
        down = self._lasting(progress, cluster.outages, grace_s)
        if failures := [*(f"{name} is still active on {node}" for name in cluster.active_on(node)), *down]:
            if is_new:
                cluster.end_standby(node)
                self._report(Event(node, "ending the standby, so that the services can return"))
            raise ClientError(Exit.ERROR, f"the other nodes have not taken over: {'; '.join(failures)}")

    def _require_movable(self, progress: NodeProgress, starts: Starts) -> None:
        """Raise if the standby would cause a start that fails.

        The node then counts as not begun. Otherwise it would come first in a roll that is to repair the other node.
        """
        try:
            if starts:
                self._require_startable(progress.node, starts)
        except ClientError:
            if progress.step == "command" and (record := self._cluster.load()):
                self._cluster.save(replace(record, current=None))
            raise

    def _require_startable(self, node: str, starts: Starts) -> None:
        """Drill the resources, and raise if one of these starts would fail. Report the drill's other warnings.

        A node that has just booted may still lack a mount or a device, so a finding gets the grace of a new problem.
        """
        job, findings = self._job, Findings()

        def objection() -> ClientError | None:
            nonlocal findings
            findings = self._cluster.findings(job.timeout_s)
            return findings.objection_to(starts, job)

        if error := wait_while(objection, min(PROBLEM_GRACE_S, job.timeout_s), DRILL_POLL_S, self._clock):
            raise error
        for text in (each for each in findings.sentences() if each not in self._shown):
            self._shown.add(text)
            self._report(Event(node, f"warning: {text}"))

    def _await_second_copy(self, node: str) -> None:
        def why_not(_left_s: float = 0) -> str:
            names = only_current_copies(self._cluster.instances(), node)
            return f"{node} has the only current copy of {listed(names)}" if names else ""

        if reason := why_not():
            self._report(Event(node, f"waiting for the end of the resync, because {reason}"))
            self._await(why_not)

    def _restart(self, progress: NodeProgress) -> None:
        node, hosts = progress.node, self._hosts
        if not self._job.reboot:
            self._prepare(progress)  # the command may have taken long
            self._report(Event(node, "reloading Heartbeat"))
            hosts.reload(node)
        else:
            if hosts.boot_id(node) == progress.boot_id:
                self._await_inhibitors(node)
                self._prepare(progress)
                self._announce_resets(node)
                self._report(Event(node, "rebooting", "reboot"))
                hosts.reboot(node)
            self._await(lambda _: self._why_not_booted(progress))
            hosts.start(node)
        self._await(lambda _: "" if node in self._cluster.online() else f"{node} has not joined the cluster")

    def _await_inhibitors(self, node: str) -> None:
        """Wait until systemd would accept a reboot, while the node is still in the cluster."""

        def why_not(_left_s: float = 0) -> str:
            holders = self._hosts.reboot_inhibitors(node)
            return f"the reboot of {node} is inhibited by {'; '.join(holders)}" if holders else ""

        if reason := why_not():
            self._report(Event(node, f"waiting, because {reason}"))
            self._await(why_not)

    def _announce_resets(self, node: str) -> None:
        """Report that sbd will reset the stopping node. Refuse if it would reset the nodes that have the services."""
        resets = self._cluster.resets_by_stop(node)
        if resets.others:
            raise ClientError(Exit.UNSAFE, resets.warning)
        if resets.warning:
            self._report(Event(node, resets.warning))

    def _why_not_booted(self, progress: NodeProgress) -> str:
        try:
            if self._hosts.boot_id(progress.node) == progress.boot_id:
                return f"{progress.node} has not rebooted"
            is_up = progress.node in self._cluster.online() or not self._hosts.is_booting(progress.node)
        except ClientError as error:
            return f"{progress.node} is not back: {error}"
        return "" if is_up else f"{progress.node} is still booting"

    def _return(self, record: Record, progress: NodeProgress) -> None:
        node, job = progress.node, self._job
        self._cluster.await_idle(job.timeout_s)
        if progress.ends_standby:
            self._require_startable(node, self._cluster.rehearse_return(node))
            self._report(Event(node, "back in the cluster; ending the standby"))
            self._cluster.end_standby(node)
        elif not job.in_place:
            self._report(Event(node, "back in the cluster, and in standby as before"))
        if progress.scores:
            self._await_replicas(record, progress)
        self._require_no_new_problem(progress)
        if job.ready:
            self._report(Event(node, "waiting until the --ready command succeeds"))
            self._await(lambda left_s: self._hosts.why_not_ready(node, job.ready, left_s))
            self._require_no_new_problem(progress)

    def _await_replicas(self, record: Record, progress: NodeProgress) -> None:
        """Wait until the promotable resources have as many usable instances as before. A new problem ends the wait.

        Their own degraded results do not, because the agents report them for as long as a replica catches up.
        """

        def late() -> list[str]:
            return lagging(progress.scores, self._cluster.instances())

        self._require_no_new_problem(progress, except_from=progress.scores)
        if not (names := late()):
            return
        self._report(Event(progress.node, f"waiting until the replicas of {listed(names)} have caught up"))
        clock, timeout_s = self._clock, self._job.timeout_s
        end, shown = clock.monotonic() + timeout_s, set[str]()
        while names := wait_while(late, min(PROBLEM_GRACE_S, end - clock.monotonic()), POLL_S, clock):
            self._require_no_new_problem(progress, except_from=progress.scores)
            reasons = [each.text for each in self._cluster.problems() if is_reported_by(each, names)]
            if clock.monotonic() >= end:
                self._cluster.save(replace(record, current=replace(progress, are_replicas_late=True)))
                text = f"after {timeout_s:g} s, fewer instances of {listed(names)} can be promoted than before"
                remedy = "To go on without them, add --accept-problems."
                raise ClientError(Exit.TIMEOUT, "; ".join([text, *reasons]) + "\n", remedy)
            for reason in (each for each in reasons if each not in shown):
                self._report(Event(progress.node, f"still waiting: {reason}"))
            shown.update(reasons)

    def _require_no_new_problem(self, progress: NodeProgress, except_from: Collection[str] = ()) -> None:
        """Raise if a new problem lasts, unless it is a degraded result of one of the resources in `except_from`."""

        def read() -> list[Problem]:
            return [each for each in self._problems(progress.node) if not is_reported_by(each, except_from)]

        if new := self._lasting(progress, read):
            remedy = "If that is acceptable, add --accept-problems."
            raise ClientError(Exit.ERROR, f"a new problem has appeared: {'; '.join(new)}\n", remedy)

    def _problems(self, node: str) -> list[Problem]:
        own = self._hosts.errors_on(node) if node in self._cluster.online() else []
        return [*self._cluster.problems(), *self._cluster.outages(), *own]

    def _lasting(
        self, progress: NodeProgress, read: Callable[[], list[Problem]], grace_s: float = PROBLEM_GRACE_S
    ) -> list[str]:
        """Wait until the cluster is idle, and return the new problems that do not end within the grace period."""
        self._cluster.await_idle(self._job.timeout_s)

        def new() -> list[str]:
            self._cluster.await_idle(self._job.timeout_s)
            return new_problems(progress, read(), self._cluster.nodes())

        return wait_while(new, min(grace_s, self._job.timeout_s), POLL_S, self._clock)

    def _await(self, why_not: Callable[[float], str]) -> None:
        """Wait until `why_not`, which receives the time that is left, returns no reason."""
        clock, timeout_s = self._clock, self._job.timeout_s
        end = clock.monotonic() + timeout_s + POLL_S
        if reason := wait_while(lambda: why_not(end - clock.monotonic()), timeout_s - POLL_S, POLL_S, clock):
            raise ClientError(Exit.TIMEOUT, f"after {timeout_s:g} s, {reason}")

    def recorded(self, where: str, error: ClientError, node: str = "") -> ClientError:
        """Record the failure's first line for `ha status`, and return the error to raise. `node` is the begun one."""
        text = f"stopped {where}: {error}"
        try:
            if record := self._cluster.load():
                self._cluster.save(replace(record, failure=mask(text.partition("\n")[0])[:MAX_RECORDED_FAILURE]))
            if node and self._cluster.is_in_standby(node):
                text += f"\n{node} stays in standby."
        except ClientError as second:
            text += f"\nThe failure could not be recorded for ha status: {second}"
        return ClientError(error.code, text)
