# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps of a roll for one node. Each is recorded when it is finished, and is safe to repeat."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ha.admin.roll.cluster import LiveCluster
from ha.admin.roll.hosts import Hosts
from ha.admin.roll.job import Job
from ha.admin.roll.problems import fingerprints, new_problems
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import Clock
from ha.client.source.roll_record import Record, Turn
from ha.config.name_lists import listed
from ha.masking import mask

POLL_S = 1.0
PROBLEM_GRACE_S = 20.0
"""How long a new problem may last in an idle cluster. An agent may set its promotion score only at its next monitor."""
MAX_RECORDED_FAILURE = 300


class Event(Struct, frozen=True):
    """A line of progress. "output" is from the operator's command, and "reboot" comes just before the node stops."""

    node: str
    text: str
    kind: Literal["step", "output", "reboot", "done"] = "step"


def describe_obstacles(obstacles: Mapping[str, Sequence[str]]) -> str:
    """Return the result of `LiveCluster.rehearse`, with one line for each node."""
    return "\n".join(f"a service would stay down without {node}: {'; '.join(why)}" for node, why in obstacles.items())


class Turns:
    """Takes nodes through the steps of a job. All methods raise ClientError."""

    def __init__(
        self, job: Job, cluster: LiveCluster, hosts: Hosts, report: Callable[[Event], None], clock: Clock = time
    ) -> None:
        self._job, self._cluster, self._hosts, self._report, self._clock = job, cluster, hosts, report, clock

    def take(self, node: str) -> None:
        """Finish the node's turn in the recorded roll. After the last node, the record is removed."""
        record = self._cluster.load()
        if record is None or record.job != self._job.digest or (record.turn and record.turn.node != node):
            raise ClientError(Exit.OLD, f"stopped before {node}: the record of the roll was changed or removed")
        try:
            self._steps(record, record.turn or self._begin(node))
        except ClientError as error:
            raise self._recorded(node, error) from error
        done = (*record.done, node)
        self._cluster.save(replace(record, done=done, turn=None))
        if set(self._cluster.nodes()) <= set(done):
            self._cluster.forget()
        self._cluster.await_idle(self._job.timeout_s)
        self._report(Event(node, "done", "done"))

    def with_present_problems(self, turn: Turn) -> Turn:
        """Return the turn in which the present problems do not count as new."""
        present = fingerprints(self._problems(turn.node), self._cluster.nodes())
        return replace(turn, known=tuple(sorted({*turn.known, *present})))

    def _begin(self, node: str) -> Turn:
        self._cluster.await_idle(self._job.timeout_s)
        return self.with_present_problems(Turn(node))

    def _steps(self, record: Record, turn: Turn) -> None:
        job, node = self._job, turn.node
        if turn.step != "return" and not job.in_place and not self._cluster.is_in_standby(node):
            turn = replace(turn, ends_standby=True)
        self._cluster.save(replace(record, turn=turn))
        if turn.step == "command":
            self._prepare(turn)
            if job.command:
                self._report(Event(node, "running the command"))
                self._hosts.run_command(node, job.command, lambda line: self._report(Event(node, line, "output")))
            turn = replace(turn, step="restart", boot_id=self._hosts.boot_id(node))
            self._cluster.save(replace(record, turn=turn))
        if turn.step == "restart":
            self._restart(turn)
            turn = replace(turn, step="return")
            self._cluster.save(replace(record, turn=turn))
        self._return(turn)

    def _prepare(self, turn: Turn) -> None:
        """Make sure that the cluster can do without the node now, and move its resources away."""
        node, cluster = turn.node, self._cluster
        if absent := sorted({*cluster.nodes()} - {node, *cluster.online()}):
            raise ClientError(Exit.UNSAFE, f"not online: {listed(absent)}; no second node may leave")
        if self._job.in_place:
            return
        if obstacles := cluster.rehearse([node]):
            raise ClientError(Exit.UNSAFE, describe_obstacles(obstacles))
        is_new = not cluster.is_in_standby(node)
        if is_new:
            active = cluster.active_on(node)
            self._report(Event(node, f"entering standby, which stops {listed(active) or 'nothing'} there"))
        cluster.begin_standby(node)
        down = self._lasting(turn, cluster.outages)
        if failures := [*(f"{name} is still active on {node}" for name in cluster.active_on(node)), *down]:
            if is_new:
                cluster.end_standby(node)
                self._report(Event(node, "ending the standby, so that the services can return"))
            raise ClientError(Exit.ERROR, f"the other nodes have not taken over: {'; '.join(failures)}")

    def _restart(self, turn: Turn) -> None:
        node, hosts = turn.node, self._hosts
        if not self._job.reboot:
            self._prepare(turn)  # the command may have taken long
            self._report(Event(node, "reloading Heartbeat"))
            hosts.reload(node)
        else:
            if hosts.boot_id(node) == turn.boot_id:
                self._prepare(turn)
                self._report(Event(node, "rebooting", "reboot"))
                hosts.reboot(node)
            self._await(lambda _: self._why_not_booted(turn))
            hosts.start(node)
        self._await(lambda _: "" if node in self._cluster.online() else f"{node} has not joined the cluster")

    def _why_not_booted(self, turn: Turn) -> str:
        try:
            if self._hosts.boot_id(turn.node) == turn.boot_id:
                return f"{turn.node} has not rebooted"
            is_up = turn.node in self._cluster.online() or not self._hosts.is_booting(turn.node)
        except ClientError as error:
            return f"{turn.node} is not back: {error}"
        return "" if is_up else f"{turn.node} is still booting"

    def _return(self, turn: Turn) -> None:
        node, job = turn.node, self._job
        self._cluster.await_idle(job.timeout_s)
        if turn.ends_standby:
            self._report(Event(node, "back in the cluster; ending the standby"))
            self._cluster.end_standby(node)
        elif not job.in_place:
            self._report(Event(node, "back in the cluster, and in standby as before"))
        self._require_no_new_problem(turn)
        if job.ready:
            self._report(Event(node, "waiting until the --ready command succeeds"))
            self._await(lambda left_s: self._hosts.why_not_ready(node, job.ready, left_s))
            self._require_no_new_problem(turn)

    def _require_no_new_problem(self, turn: Turn) -> None:
        if new := self._lasting(turn, lambda: self._problems(turn.node)):
            remedy = "If that is acceptable, add --accept-problems."
            raise ClientError(Exit.ERROR, f"a new problem has appeared: {'; '.join(new)}\n{remedy}")

    def _problems(self, node: str) -> list[str]:
        own = self._hosts.errors_on(node) if node in self._cluster.online() else []
        return [*self._cluster.problems(), *self._cluster.outages(), *own]

    def _lasting(self, turn: Turn, read: Callable[[], list[str]]) -> list[str]:
        """Wait until the cluster is idle, and return the new problems that do not end within the grace period."""
        self._cluster.await_idle(self._job.timeout_s)
        deadline = self._clock.monotonic() + min(PROBLEM_GRACE_S, self._job.timeout_s)
        while (new := new_problems(read(), turn.known, self._cluster.nodes())) and self._clock.monotonic() < deadline:
            self._clock.sleep(POLL_S)
            self._cluster.await_idle(self._job.timeout_s)
        return new

    def _await(self, why_not: Callable[[float], str]) -> None:
        """Wait until `why_not`, which receives the time that is left, returns no reason."""
        deadline = self._clock.monotonic() + self._job.timeout_s
        while reason := why_not(deadline - self._clock.monotonic() + POLL_S):
            if self._clock.monotonic() + POLL_S > deadline:
                raise ClientError(Exit.TIMEOUT, f"after {self._job.timeout_s:g} s, {reason}")
            self._clock.sleep(POLL_S)

    def _recorded(self, node: str, error: ClientError) -> ClientError:
        """Record the failure's first line for `ha status`, and return the error to raise."""
        text = f"stopped at {node}: {error}"
        try:
            if record := self._cluster.load():
                self._cluster.save(replace(record, failure=mask(text.partition("\n")[0])[:MAX_RECORDED_FAILURE]))
            if self._cluster.is_in_standby(node):
                text += f"\n{node} stays in standby."
        except ClientError as second:
            text += f"\nThe failure could not be recorded for ha status: {second}"
        return ClientError(error.code, text)
