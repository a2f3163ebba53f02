# SPDX-License-Identifier: GPL-2.0-or-later
"""When a node that fell out of the view counts as lost (P1).

* It left in good order: at once, and as down.
* Fencing is enabled: at once; the policy engine makes it unclean and has it fenced before its resources move. If
  fencing is disabled before that was done, it gets the grace after all.
* Fencing is not enabled: only after the takeover grace. Until then the status keeps it as it was, and orders for it
  wait. `takeover-grace=auto` is the detection skew, a worker that hangs on the cut-off node when it should stop, and
  the longest ordered chain of stops by timeouts; and not less than stonith-watchdog-timeout: then a node that fences
  itself has been reset, whatever became of its stops. 0 is the operator's explicit choice to risk two copies, warned
  of. Under no-quorum-policy=ignore the lost node stops nothing, so `auto` is only the wait for its watchdog.
* A node that would not stop what it runs (maintenance, no-quorum-policy=freeze) is not covered by any grace: what ran
  there waits until it is back, or confirmed down. The status says so, also to the next DC. So do single resources that
  were not managed or were blocked when it was lost, and what hangs together with them; the others move after the grace.

What is configured while a node is out of reach does not reach it: what counts is how it was from its last packet on,
and what it has pledged (`pledges`).

Every crmd notes when it saw a node go, so that a new DC does not begin the grace anew. But where two partitions meet,
the node may have been with the other one since, and have been lost from it only now: then it is lost now, for all.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING

from msgspec import Struct

from ha.ccm.msg import View
from ha.crm.core.context import Context
from ha.crm.model.configuration import Configuration
from ha.crm.model.self_fencing import wait_of
from ha.crm.model.status import GRACE
from ha.crm.model.takeover import HUNG_WORKER_MS, SKEW_DEADTIMES
from ha.machine import Instant
from ha.pe.model.pledges import Pledge

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

MAX_REPLACED = 100
"""More changes than administrators make while a loss is noticed."""


class Loss(Struct):
    """`unfenced`: it was left to the policy engine to have it fenced. `grace_ms`: the automatic one for what was
    configured then; 0: not known yet. `by_status`: only the status tells of it, no view."""

    since: Instant
    clean: bool
    unfenced: bool = False
    grace_ms: int = 0
    by_status: bool = False


class TakeoverGrace:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.losses: dict[str, Loss] = {}
        self.waiting: dict[str, Instant] = {}
        self._replaced: deque[tuple[Instant, Configuration]] = deque(maxlen=MAX_REPLACED)
        """Configurations that would have had a lost node do something else, and until when they were in force."""
        self._former: set[str] = set()
        """Members of the view before this one."""

    def saw(self, view: View) -> None:
        """Every crmd, DC or not, at every view."""
        names = view.names()
        if not set(names) <= self._former:
            for loss in self.losses.values():
                loss.since, loss.clean, loss.grace_ms = self.context.now, False, 0
        self._former = set(names)
        for node in (*view.lost, *view.left):
            if node not in names:
                self.losses.setdefault(node, Loss(self.context.now, node in view.left))
                self.losses[node].clean = self.losses[node].clean or node in view.left
        for node in names:
            self.losses.pop(node, None)
            if self.waiting.pop(node, None) is not None:
                self.context.disarm(f"grace/{node}")
                self.context.note("notice", f"{node} has rejoined before takeover-grace expired")

    @property
    def _skew_ms(self) -> int:
        settings = self.context.settings
        return SKEW_DEADTIMES * settings.deadtime_ms + settings.tie_breaker_wait_ms

    def replaced(self, before: Configuration) -> None:
        """The DC has read another one."""
        self._replaced.append((self.context.now, before))

    def _in_force(self, loss: Loss) -> list[Configuration]:
        """Those that the lost node may go by."""
        since = loss.since - self._skew_ms
        return [self.crmd.ground.configuration, *(each for until, each in self._replaced if until >= since)]

    def grace_ms(self, loss: Loss | None = None, pledged_ms: int = 0) -> int:
        configuration = self.crmd.ground.configuration
        if configuration.takeover_grace_ms is not None:
            return configuration.takeover_grace_ms
        chain_ms = max(each.stop_chain_ms for each in (self._in_force(loss) if loss else [configuration]))
        stopped_ms = self._skew_ms + HUNG_WORKER_MS + max(chain_ms, pledged_ms)
        return max(stopped_ms, self._watchdog_wait_ms)

    @property
    def _watchdog_wait_ms(self) -> int:
        return wait_of(self.crmd.ground.configuration.watchdog_wait_ms, self.crmd.lease.watchdog_timeout_ms or 0)

    def _ignores_quorum(self, node: str) -> bool:
        """Return True if the lost node runs on without quorum. One that was lost before the policy was set does not."""
        pledge = self.crmd.status.copy.nodes[node].pledge
        is_committed = pledge is None or pledge.policy == "ignore"
        return is_committed and self.crmd.ground.configuration.no_quorum_policy == "ignore"

    def review(self) -> None:
        """The DC, whenever it has read the CIB or the view changed: who of the status is not in the view?"""
        members = self.context.members()
        self.forget()  # the CIB may be that of another partition, where a grace is over, or was none
        for node in sorted(self.crmd.status.copy.nodes):
            record = self.crmd.status.copy.nodes[node]
            if node in members or not (record.in_cluster or self._is_let_off(node)):
                continue
            wait_ms = self.crmd.cold_start.hold_until() - self.context.now
            if node in self.crmd.cold_start.unseen() and wait_ms > 0:
                self.context.arm(f"grace/{node}", wait_ms)
                continue
            loss = self.losses.setdefault(node, Loss(self.context.now, False, by_status=True))
            self.crmd.status.recall(node)
            self._judge(node, loss)

    def _is_let_off(self, node: str) -> bool:
        """Whether it was to be fenced, and fencing has been disabled since."""
        loss = self.losses.get(node)
        if loss is None or not self.crmd.status.copy.nodes[node].is_lost:
            return False
        was_unfenced, loss.unfenced = loss.unfenced, self.crmd.ground.configuration.stonith_enabled
        return was_unfenced and not loss.unfenced

    @property
    def waits_for_configuration(self) -> bool:
        """What is being read may change what becomes of a lost node."""
        return bool(self.losses and self.crmd.ground.questions)

    def _judge(self, node: str, loss: Loss) -> None:
        record = self.crmd.status.copy.nodes[node]
        if loss.clean or record.attributes.get("expected") == "down":
            if not record.left_alone:  # it was told to leave when all had been stopped there
                self.crmd.departures.node_left(node)
        elif self.crmd.ground.configuration.stonith_enabled:
            loss.unfenced = True
            self._lost(node, "fencing is enabled")
        elif self.grace_ms() and (why := self._why_never(node, loss)):
            if self._await(node, why):
                self._log_confirmation_needed(node, f"the resources of {node}", f"it does not stop them ({why})")
        else:
            self._wait(node, loss)

    def _grace_of(self, node: str, loss: Loss) -> int:
        """The lost node has not heard of what is configured since: its stops take as long as before, also when another
        was DC then. What an operator sets himself counts at once. A node that was being probed stops nothing before
        it has the answers."""
        if self.crmd.ground.configuration.takeover_grace_ms is not None:
            return self.grace_ms()
        if self._ignores_quorum(node):
            return self._watchdog_wait_ms
        if not loss.grace_ms:
            record = self.crmd.status.copy.nodes[node]
            before, pledged_ms = record.attributes.get("awaited_ms", ""), (record.pledge or Pledge()).stops_ms
            probe_ms = self.crmd.ground.configuration.probe_ms if self.crmd.status.awaits_probe(node) else 0
            loss.grace_ms = max(self.grace_ms(loss, pledged_ms) + probe_ms, int(before) if before.isdecimal() else 0)
        return loss.grace_ms

    def _why_never(self, node: str, loss: Loss) -> str:
        """Why no grace is long enough. What was so when the node was lost stays so, whatever is configured since."""
        record = self.crmd.status.copy.nodes[node]
        if record.is_awaited:
            return record.left_alone
        pledge = record.pledge or Pledge()
        if record.maintenance:
            return "maintenance"
        pledged = "no-quorum-policy=freeze" if pledge.policy == "freeze" else "maintenance" * pledge.maintenance
        return next(filter(None, (each.why_it_stops_nothing(node) for each in self._in_force(loss))), pledged)

    def _log_confirmation_needed(self, node: str, resources: str, why: str) -> None:
        self.context.note(
            "error",
            f"cannot recover {resources}: node {node} is unreachable, fencing is disabled, and {why}, so they may "
            f"still be running. Make sure that {node} is powered off, then run: ha fencing confirm {node}",
        )

    def _wait(self, node: str, loss: Loss) -> None:
        grace_ms = self._grace_of(node, loss)
        until = loss.since + grace_ms
        left_ms = until - self.context.now
        left_running = self._left_running(node, loss)
        if left_ms <= 0:
            self.crmd.migrations.source_is_down(node)
            why = f"takeover-grace of {grace_ms} ms has expired"
            if not grace_ms and self.crmd.ground.configuration.takeover_grace_ms is None:
                why = "with no-quorum-policy=ignore there is no stop to wait for; it may still run its resources"
            self._over(node, why, left_running)
            return
        self.waiting[node] = until
        self.context.arm(f"grace/{node}", left_ms)
        self._await(node, GRACE, left_running, grace_ms)
        by_then = "" if self._ignores_quorum(node) else ", so that it can stop them first"
        self.context.note(
            "notice",
            f"{node} is lost; without fencing its resources move in {left_ms} ms (takeover-grace){by_then}",
        )

    def _await(self, node: str, why: str, left_running: tuple[str, ...] = (), grace_ms: int = 0) -> bool:
        """Whether that is new. Nothing else waits for a node that is out of reach: no clean-up, and not its leave."""
        changed = self.crmd.status.set_awaited(node, why, left_running=left_running, grace_ms=grace_ms)
        self.crmd.clean_ups.node_lost(node)
        self.crmd.departures.lost_while_leaving(node)
        return changed

    def _left_running(self, node: str, loss: Loss) -> tuple[str, ...]:
        """What the node would not stop, by the configuration as it was when it was lost."""
        status, configurations = self.crmd.status, self._in_force(loss)
        record, members = status.copy.nodes[node], self.context.members()
        # Nodes out of reach may be together, and wait for each other's stops; one may have been lost since.
        away = [each for name, each in status.copy.nodes.items() if each.in_cluster and name not in members]
        spared = set[str]().union(*((each.pledge or Pledge()).unmanaged for each in away))
        failures = [failure for each in away for failure in each.failures()]
        if record.is_awaited:
            spared |= configurations[0].blocked_by((name, task) for name, task in failures if task == "stop")
            return tuple(sorted({*record.attributes.get("left_running", "").split(), *status.active_of(node, spared)}))
        spared.update(*(each.left_running | each.blocked_by(failures) for each in configurations))
        return status.active_of(node, spared)

    def _over(self, node: str, why: str, left_running: tuple[str, ...]) -> None:
        if not left_running or self.grace_ms() == 0:
            if self.crmd.ground.configuration.locks_at_shutdown:
                self.crmd.status.keep_only(node, ())
            self._lost(node, why)
            return
        self.crmd.status.keep_only(node, left_running)
        names = ", ".join(left_running)
        self._await(node, f"not managed: {names}")
        self._log_confirmation_needed(node, names, "they are unmanaged or blocked there")
        self.crmd.scheduling.news(why)

    def _lost(self, node: str, why: str) -> None:
        if self.grace_ms() == 0 and not self.crmd.ground.configuration.stonith_enabled:
            self.context.note(
                "warning", f"takeover-grace=0 without fencing: recovering resources that {node} may still be running"
            )
        self.crmd.departures.node_lost(node, why)

    def confirmed_down(self, node: str) -> None:
        if self.waiting.pop(node, None) is not None:
            self.context.disarm(f"grace/{node}")

    def fired(self, timer: str) -> None:
        if self.crmd.election.is_dc and self.crmd.ground.loaded:
            self.review()

    def forget(self) -> None:
        """The losses stay known; their waits are those of the next review, ours or another DC's."""
        for node in sorted(self.waiting):
            self.context.disarm(f"grace/{node}")
        self.waiting = {}
