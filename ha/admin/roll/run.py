# SPDX-License-Identifier: GPL-2.0-or-later
"""A whole roll: the checks before the first change, and then the steps for each node. Everything raises ClientError."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct
from msgspec.structs import replace

from ha.admin.kit.lock import ClusterLock
from ha.admin.roll.cluster import LiveCluster
from ha.admin.roll.handover import Handover
from ha.admin.roll.hosts import Hosts
from ha.admin.roll.job import Job, continued, pending
from ha.admin.roll.steps import Event, Steps, describe_obstacles, objection_to
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.client.source.roll_record import Record
from ha.config.name_lists import listed


class RollPlan(Struct, frozen=True):
    """A roll that has passed its checks."""

    job: Job
    record: Record
    order: tuple[str, ...]
    """The nodes that are not done yet."""
    successor: str | None
    """The node that rolls this one."""
    warnings: tuple[str, ...]


class Roll:
    def __init__(self, cluster: LiveCluster, hosts: Hosts, handover: Handover, lock: ClusterLock) -> None:
        self._cluster, self._hosts, self._handover, self._lock = cluster, hosts, handover, lock

    def plan(self, job: Job) -> RollPlan:
        """Check that the job can be done, and change nothing."""
        assert not (job.reboot and job.in_place)
        if job.reboot and not self._hosts.can_reboot:
            raise ClientError(Exit.USAGE, "--reboot needs nodes that own their machines, and this one has a --root")
        self._lock.require_free(nodes := self._cluster.nodes())
        self._hosts.require_reachable(nodes)
        own, online, earlier = self._hosts.own, self._cluster.online(), self._cluster.load()
        record = continued(earlier, job)
        if record.current and record.current.node not in nodes:  # the operator has deleted the node
            record = replace(record, current=None)
        order = pending(record, nodes, own)
        is_begun = record.current is not None
        if absent := [name for name in nodes if name not in online and not (is_begun and name == order[0])]:
            raise _refusal(f"not online: {listed(absent)}. A roll needs all nodes; ", "run there: ha cluster start")
        warnings = []
        if earlier is not None and earlier.job != job.digest and earlier.done:
            warnings.append(f"the unfinished roll had other arguments, so this one repeats {listed(earlier.done)}")
        absences = {} if is_begun else self._cluster.rehearse(order)  # a node in standby would falsify the result
        if not job.in_place and (objection := objection_to(absences, job)):
            raise _unchanged(objection)
        warnings += [f"if a reload fails, {line}" for line in describe_obstacles(absences)]
        warnings += self._cluster.disk_warnings(order) if job.reboot else []
        return RollPlan(job, record, tuple(order), self._successor_for(job, record, order, nodes), tuple(warnings))

    def _successor_for(self, job: Job, record: Record, order: list[str], nodes: list[str]) -> str | None:
        own = self._hosts.own
        if own not in order or (record.current and (record.current.node, record.current.step) == (own, "return")):
            return None
        others = [name for name in nodes if name != own]
        if job.reboot and not others:
            raise _refusal(f"{own} is the only node, so no other can wait for its reboot")
        if job.reboot and own != order[-1]:
            raise _refusal(f"the unfinished roll has to reboot {own} next. ", f"Run the command on {order[-1]}")
        return self._handover.choose(others) if others else None

    def run(
        self, plan: RollPlan, steps: Steps, report: Callable[[Event], None], *, accept_problems: bool = False
    ) -> bool:
        """Roll the nodes. Return True when all are done, or False just before this machine reboots as the last."""
        record = plan.record
        if not plan.order:
            self._cluster.forget()
            return True
        if accept_problems and record.current:
            record = replace(record, current=steps.with_present_problems(record.current))
        self._cluster.save(record)
        for node in plan.order:
            if node != self._hosts.own or plan.successor is None:
                steps.roll_node(node)
                continue
            report(Event(node, f"{plan.successor} takes over, and continues even if this command ends"))
            if not self._handover.hand_over(plan.successor, plan.job, self._lock.holder, report):
                return False
        return True

    def abandon(self) -> list[str]:
        """Forget an unfinished roll. Return the nodes that stay in standby."""
        self._lock.require_free(self._cluster.online())
        self._cluster.forget()
        return [name for name in self._cluster.nodes() if self._cluster.is_in_standby(name)]


def _refusal(text: str, remedy: str = "") -> ClientError:
    return _unchanged(ClientError(Exit.UNSAFE, text, remedy))


def _unchanged(cause: ClientError) -> ClientError:
    return caused_by([cause], f"{cause}\nNothing was changed.")
