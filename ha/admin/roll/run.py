# SPDX-License-Identifier: GPL-2.0-or-later
"""A whole roll: the checks before the first change, and then the steps for each node. Everything raises ClientError."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ha.admin.kit.lock import ClusterLock
from ha.admin.roll.cluster import LiveCluster
from ha.admin.roll.findings import Findings
from ha.admin.roll.handover import Handover
from ha.admin.roll.hosts import Hosts
from ha.admin.roll.job import Job, continued
from ha.admin.roll.order import avoidable_switchovers, double_switchovers, pending
from ha.admin.roll.replicas import Instance, last_replica_warnings
from ha.admin.roll.steps import Event, Steps, describe_obstacles, objection_to
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.client.rehearsal.absence import Absence
from ha.client.source.roll_record import Record
from ha.config.name_lists import listed
from ha.pe.view import start_remedy


class Successor(Struct, frozen=True):
    """The node that rolls this one."""

    node: str
    later: tuple[str, ...] = ()
    """The nodes with which it goes on."""


class RollPlan(Struct, frozen=True):
    """A roll that has passed its checks."""

    job: Job
    record: Record
    order: tuple[str, ...]
    """The nodes that are not done yet. The order can change if a promotion moves."""
    successor: Successor | None
    warnings: tuple[str, ...]
    promoted: tuple[Instance, ...]


class Roll:
    def __init__(self, cluster: LiveCluster, hosts: Hosts, handover: Handover, lock: ClusterLock) -> None:
        self._cluster, self._hosts, self._handover, self._lock = cluster, hosts, handover, lock

    def plan(self, job: Job, *, accept_problems: bool = False) -> RollPlan:
        """Check that the job can be done, and change nothing. `accept_problems` covers the drill's present findings."""
        assert not (job.reboot and job.in_place)
        if job.reboot and not self._hosts.can_reboot:
            raise ClientError(Exit.USAGE, "--reboot needs nodes that own their machines, and this one has a --root")
        self._lock.require_free(nodes := self._cluster.nodes())
        self._hosts.require_reachable(nodes)
        own, online, earlier = self._hosts.own, self._cluster.online(), self._cluster.load()
        record = continued(earlier, job)
        if record.current and record.current.node not in nodes:  # the operator has deleted the node
            record = replace(record, current=None)
        begun, left = record.current and record.current.node, [name for name in nodes if name not in record.done]
        if absent := [name for name in nodes if name not in online and name != begun]:
            raise _refusal(f"not online: {listed(absent)}. A roll needs all nodes; ", start_remedy(listed(absent)))
        warnings = []
        if earlier is not None and earlier.job != job.digest and earlier.done:
            warnings.append(f"the unfinished roll had other arguments, so this one repeats {listed(earlier.done)}")
        absences = {} if begun else self._cluster.rehearse(left)  # a node in standby would falsify the result
        if not job.in_place and (objection := objection_to(absences, job)):
            raise _unchanged(objection)
        findings = Findings() if job.in_place or not left else self._cluster.findings(job.timeout_s)
        job = replace(job, accepted_findings=findings.ids) if accept_problems else job
        starts = {start for each in absences.values() for start in each.starts}
        if objection := findings.objection_to(starts, job):
            raise _unchanged(objection)
        warnings += findings.sentences()
        warnings += [f"if a reload fails, {line}" for line in describe_obstacles(absences)]
        warnings += self._cluster.disk_warnings(left) if job.reboot else []
        for resets in map(self._cluster.resets_by_stop, left if job.reboot else ()):
            if resets.others:
                raise _refusal(resets.warning)
            if resets.warning:
                warnings.append(resets.warning)
        instances = self._cluster.instances()
        promoted = tuple(each for each in instances if each.is_promoted)
        best = pending(record, nodes, own, {each.node for each in promoted}, absences)
        try:
            order, successor, why_last = self._feasible(job, record, best)
        except ClientError as error:
            raise _unchanged(error) from error
        is_last_by_choice = job.this_node_last and order != best
        avoidable = avoidable_switchovers(best, own, instances) if is_last_by_choice else {}
        if successor and not successor.later and best[-1] != own:
            job = replace(job, this_node_last=True)  # as announced, whatever the nodes can do at its turn
        if why_last:
            remedy = f"To take the promoted instances last, run the command on {best[-1]}"
            warnings.append(f"{own} comes last, because {why_last}. {remedy}")
        if not job.in_place:
            warnings += avoidable.values()
            warnings += double_switchovers(order, absences, except_for=avoidable)
            warnings += (text for node in order for text in last_replica_warnings(instances, node))
        return RollPlan(job, record, tuple(order), successor, tuple(warnings), promoted)

    def _feasible(self, job: Job, record: Record, best: Sequence[str]) -> tuple[Sequence[str], Successor | None, str]:
        """Return the result of `_with_successor`, and the reason if this node has to come last against the job."""
        try:
            order, successor = self._with_successor(job, record, best)
            reason = "no other node is known to run a release that can continue this roll"
        except ClientError as error:
            if job.keeps_coordinator or best[-1] == self._hosts.own:
                raise
            order, successor = self._with_successor(replace(job, this_node_last=True), record, best)
            reason = str(error).partition("\n")[0]
        return order, successor, "" if order == best or job.keeps_coordinator else reason

    def _with_successor(self, job: Job, record: Record, order: Sequence[str]) -> tuple[Sequence[str], Successor | None]:
        """Return the order, with this node last if no other could go on after it, and the node that rolls this one."""
        own, begun = self._hosts.own, record.current
        if own not in order or (begun and (begun.node, begun.step) == (own, "return")):
            return order, None
        later = tuple(order[order.index(own) + 1 :])
        others = [name for name in self._cluster.nodes() if name != own and name not in later] + [*reversed(later)]
        if job.reboot and not others:
            raise ClientError(Exit.UNSAFE, f"{own} is the only node, so no other can wait for its reboot")
        if later and not job.keeps_coordinator and (able := self._cluster.able_to_go_on(others)):
            return order, Successor(self._handover.choose(able, later), later)
        if not begun or begun.node != own:
            order = [*(name for name in order if name != own), own]
        elif later and job.reboot:
            remedy = f"Run the command on {order[-1]}" + (", or with --primary-last" if job.this_node_last else "")
            raise ClientError(Exit.UNSAFE, f"the unfinished roll has to reboot {own} next. ", remedy)
        return order, Successor(self._handover.choose(sorted(others))) if others else None

    def run(
        self, plan: RollPlan, steps: Steps, report: Callable[[Event], None], *, accept_problems: bool = False
    ) -> bool:
        """Record the roll and take its nodes. The result is that of `roll_pending`."""
        record = plan.record
        if not plan.order:
            self._cluster.forget()
            return True
        if accept_problems and record.current:
            record = replace(record, current=steps.with_accepted_problems(record.current))
        self._cluster.save(record)
        return self.roll_pending(plan.job, record, steps, report)

    def roll_pending(self, job: Job, record: Record, steps: Steps, report: Callable[[Event], None]) -> bool:
        """Return True when all nodes are done, or False if a successor goes on while this machine reboots."""
        while left := [name for name in self._cluster.nodes() if name not in record.done]:
            try:
                node, successor = self._next(job, record, left)
            except ClientError as error:
                raise steps.recorded(f"before {listed(left)}", error) from error
            if successor is None:
                record = steps.roll_node(node)
                continue
            text = f"{successor.node} takes over, and continues even if this command ends"
            report(Event(node, text, successor=successor.node))
            try:
                if not self._handover.hand_over(successor.node, job, self._lock, report, successor.later):
                    return False
            except ClientError as error:
                if self._is_untouched(record):  # if this node is a successor itself, nobody reads its output
                    raise steps.recorded(f"before {listed(left)}", error) from error
                raise
            record = replace(record, done=(*record.done, node, *successor.later), current=None)
        return True

    def _is_untouched(self, record: Record) -> bool:
        """Return True if the successor has recorded nothing since `record`: neither a step nor a failure."""
        try:
            now = self._cluster.load()
        except ClientError:  # the successor has come as far as stopping or reloading this node
            return False
        return now is not None and (now.done, now.current, now.failure) == (record.done, None, "")

    def _next(self, job: Job, record: Record, left: Sequence[str]) -> tuple[str, Successor | None]:
        """Return the node whose turn it is now, and its successor if it is this node."""
        own, promoted = self._hosts.own, {each.node for each in self._cluster.instances() if each.is_promoted}
        absences: Mapping[str, Absence] = {}
        if len(promoted.intersection(left)) > 1 and {*promoted, own}.issuperset(left) and record.current is None:
            absences = self._cluster.rehearse(left)
        order: Sequence[str] = pending(record, left, own, promoted, absences)
        if order[0] != own:
            return order[0], None
        order, successor = self._with_successor(job, record, order)
        return order[0], successor if order[0] == own else None

    def abandon(self) -> list[str]:
        """Forget an unfinished roll. Return the nodes that stay in standby."""
        self._lock.require_free(self._cluster.online())
        self._cluster.forget()
        return [name for name in self._cluster.nodes() if self._cluster.is_in_standby(name)]


def _refusal(text: str, remedy: str = "") -> ClientError:
    return _unchanged(ClientError(Exit.UNSAFE, text, remedy))


def _unchanged(cause: ClientError) -> ClientError:
    return caused_by([cause], f"{cause}\nNothing was changed.")
