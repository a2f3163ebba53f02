# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster, machines and clock of a roll, in one object. It fails as soon as two nodes are out of service."""

import copy
from collections import Counter

from ha.admin.roll.findings import Findings
from ha.admin.roll.replicas import Instance
from ha.admin.roll.run import Roll
from ha.admin.roll.steps import Steps
from ha.cib.language.scores import INFINITY
from ha.client.errors import ClientError
from ha.client.problems import error, warning
from ha.client.rehearsal.absence import Absence
from ha.client.rehearsal.stop_resets import Resets

BOOT_S = 5


class Killed(BaseException):
    pass


class World:
    can_reboot = True

    def __init__(self, names=("n1", "n2", "n3")):
        self.names, self.own = list(names), "n1"
        self.state = {"record": None, "now": 0.0, "changes_left": -1}
        self.standby, self.stopped, self.up_at = set(), set(), dict.fromkeys(names, 0.0)
        self.boots, self.log, self.troubles, self.obstacles, self.needed = Counter(), [], [], {}, set()
        self.unfenceable = {}
        self.unknown_promotions, self.resets, self.inhibited_until = {}, {}, {}
        self.on_command = lambda node: None
        self.lag = Counter()
        self.sentence = str
        self.primaries, self.next_primaries = {}, {}
        """For each database, which runs on all nodes: its primary's node, and the nodes that it prefers after that."""
        self.resync_s, self.current_at = 0, Counter()
        self.stale_until = Counter()
        """As with DRBD, whose instance can be promoted during a resync."""
        self.drill = Findings
        self.moves, self.returns = {}, {}
        """For each node, the starts that its standby causes, and those that the end of it causes."""

    def roll(self, job, on="n1", **options):
        here = self._seen_from(on)
        roll = Roll(here, here, here, here)
        plan = roll.plan(job, **options)
        return roll.run(plan, Steps(plan.job, here, here, print, here, plan.warnings), print, **options)

    def did(self, action):
        return [node for each, node in self.log if each == action]

    def _seen_from(self, node):
        view = copy.copy(self)
        view.own = node
        return view

    def _changed(self, action, node=""):
        self.log.append((action, node))
        assert len(self.stopped) <= 1
        self.state["changes_left"] -= 1
        if self.state["changes_left"] == 0:
            raise Killed

    # The clock

    def monotonic(self):
        return self.state["now"]

    def sleep(self, seconds):
        self.state["now"] += seconds

    # The cluster

    def nodes(self):
        return self.names

    def online(self):
        return [name for name in self.names if name not in self.stopped]

    def await_idle(self, timeout_s):
        assert self.own not in self.stopped

    def problems(self):
        found = (*self.troubles, *(("node-standby", name) for name in self.standby))
        return [warning(code, subjects, self.sentence(code)) for code, *subjects in found]

    def outages(self):
        return [error("resource-not-running", ["web"], self.sentence("down"))] if self.needed & self.standby else []

    def active_on(self, node):
        return [] if node in self.standby else ["web"]

    def disk_warnings(self, names):
        return []

    def resets_by_stop(self, node):
        return self.resets.get(node, Resets())

    def rehearse(self, names):
        return {
            name: Absence(
                self.obstacles.get(name, ()), self.unknown_promotions.get(name, ()), self._promotions(name),
                frozenset(self.moves.get(name, ())) | self.rehearse_return(name), self.unfenceable.get(name, ()),
            )
            for name in names
        }  # fmt: skip

    def rehearse_return(self, node):
        return frozenset(self.returns.get(node, ()))

    def findings(self, timeout_s):
        return self.drill()

    def _promotions(self, leaving):
        return [
            (name, next(each for each in self.next_primaries.get(name, self.names) if each != leaving))
            for name, node in self.primaries.items()
            if node == leaving
        ]

    def instances(self):
        scores = {node: 100 * (self.monotonic() >= self.current_at[node]) for node in self.names}
        stale = {node for node in self.names if self.monotonic() < self.stale_until[node]}
        return [
            Instance(name, node, node == primary, INFINITY if node == primary else scores[node], node in stale)
            for name, primary in self.primaries.items()
            for node in self.names
            if node not in self.standby
        ]

    def able_to_go_on(self, names):
        return list(names)

    def is_in_standby(self, node):
        return node in self.standby

    def begin_standby(self, node):
        self.standby.add(node)
        for name, successor in self._promotions(node):
            self.primaries[name] = successor
            self.log.append(("promote", successor))
        self._changed("standby", node)

    def end_standby(self, node):
        self.standby.discard(node)
        self.current_at[node] = self.monotonic() + self.resync_s if self.resync_s else self.current_at[node]
        self._changed("online", node)

    def load(self):
        return self.state["record"]

    def save(self, record):
        self.state["record"] = record
        self._changed("save")

    def forget(self):
        self.state["record"] = None

    # The machines

    def require_free(self, nodes):
        for node in nodes:
            self.boot_id(node)

    require_reachable = require_free

    def run_command(self, node, command, on_line):
        self.on_command(node)
        self._changed("command", node)

    def why_not_ready(self, node, command, timeout_s):
        assert node not in self.standby
        self.lag[node] -= 1
        self._changed("ready", node)
        return "it lags" if self.lag[node] >= 0 else ""

    def reload(self, node):
        self._changed("reload", node)

    def start(self, node):
        self.stopped.discard(node)
        self._changed("start", node)

    def reboot(self, node):
        assert node in self.standby and node != self.own
        self.stopped.add(node)
        self._changed("stop", node)
        self.boots[node] += 1
        self.up_at[node] = self.monotonic() + BOOT_S
        self._changed("reboot", node)

    def boot_id(self, node):
        if self.monotonic() < self.up_at[node]:
            raise ClientError(69, f"no route to {node}")
        return str(self.boots[node])

    def reboot_inhibitors(self, node):
        return ["backup (pid 7): nightly"] if self.monotonic() < self.inhibited_until.get(node, 0) else []

    def is_booting(self, node):
        return False

    def errors_on(self, node):
        return []

    # The handover

    def choose(self, candidates, later=()):
        return candidates[0]

    def hand_over(self, successor, job, lock, report, later=()):
        there = self._seen_from(successor)
        steps = Steps(job, there, there, report, there)
        record = steps.roll_node(self.own)
        return not later or Roll(there, there, there, there).roll_pending(job, record, steps, report)
