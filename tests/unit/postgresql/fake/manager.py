# SPDX-License-Identifier: GPL-2.0-or-later
"""A stand-in for the cluster manager, with the operations of docs/examples/postgresql-replicated.yaml.

It runs one action at a time, in Pacemaker's order: demote, stop, start and promote, each between its notifications. It
plans again after a failure or a new score. It fences a node that is off or whose stop has failed.
"""

import contextlib
import functools
import io
import math
import pickle
from typing import NamedTuple

from ha.postgresql.agent import DEGRADED, DEGRADED_PROMOTED, FAILED_PROMOTED, PROMOTED, SUCCESS
from ha.postgresql.election import Score
from ha.postgresql.settings import CONFIRMERS
from tests.unit.postgresql.fake.adapters import FAIL, FAIL_MIDWAY, Action
from tests.unit.postgresql.fake.world import World

TIMEOUTS_S = {"start": 300, "stop": 60, "promote": 120, "demote": 120, "notify": 40, "monitor": 30}
INTERVAL_S = 10
STOPPED, REPLICA, PRIMARY = "stopped", "replica", "primary"
HEALTHY = {REPLICA: (SUCCESS, DEGRADED), PRIMARY: (PROMOTED, DEGRADED_PROMOTED)}
WITH_WORK = ("pre-promote", "post-promote", "post-start", "post-demote", "post-stop")


class Result(NamedTuple):
    node: str
    action: str
    code: int | None
    """None if the action was killed."""
    reason: str
    seconds: float


class Manager:
    def __init__(self, world):
        self.world = world
        self.roles = dict.fromkeys(world.hosts, STOPPED)
        self.failed, self.unstartable, self.banned, self.preferred = set(), set(), set(), None
        self.results, self.monitors, self.fenced = [], {}, []
        """All results, the last one of each running server's monitor, and the nodes whose stop has failed."""
        self.on_step = None
        self.action = ""
        """The action that runs now."""

    @property
    def primary(self):
        return next((node for node, role in self.roles.items() if role == PRIMARY), None)

    def running(self):
        return [node for node, role in self.roles.items() if role != STOPPED]

    def is_well(self):
        """Return True if there is a primary, and the last monitor of every running server was clean."""
        codes = [self.monitors[node].code if node in self.monitors else None for node in self.running()]
        return codes.count(PROMOTED) == 1 and codes.count(SUCCESS) == len(codes) - 1

    def failures(self):
        return [each for each in self.results if each.code not in (*HEALTHY[REPLICA], *HEALTHY[PRIMARY])]

    # Actions ---------------------------------------------------------------------------------------------------------

    def act(self, node, action, **meta):
        """Run the agent once, and check what its result promises."""
        world, host, began = self.world, self.world[node], self.world.now
        meta["timeout"] = str(TIMEOUTS_S[action] * 1000)
        self.action = f"{meta['notify_type']}-{meta['notify_operation']}" if action == "notify" else action
        process = Action(world, host, TIMEOUTS_S[action], self.on_step)
        had_cause = action == "monitor" and _has_cause_to_fail(world, host)
        with contextlib.redirect_stderr(io.StringIO()) as log:
            code = process.run(action, {f"OCF_RESKEY_CRM_meta_{name}": value for name, value in meta.items()})
        result = Result(node, self.action, code, log.getvalue().partition("ocf-exit-reason:")[2], world.now - began)
        self.results.append(result)
        if (action, code) == ("stop", SUCCESS):
            assert not host.processes(), f"the stop on {node} has left processes"
        if (action, code) == ("demote", SUCCESS):
            assert host not in world.primaries(), f"the demotion on {node} has left a primary"
        if (action, code) == ("promote", SUCCESS) and host.is_primary:
            host.postmaster.is_promoted_by_hand = False  # The agent may adopt a timeline that a replica shares.
            world.on_promotion(host)
        if action == "monitor" and code not in (*HEALTHY[REPLICA], *HEALTHY[PRIMARY]):
            has_cause = had_cause or _has_cause_to_fail(world, host) or _excuses_monitor(process.injected)
            assert has_cause, f"the monitor has failed for a server that answers: {result}"
        return result

    def monitor(self, node):
        for _ in range(2):  # The example tolerates one timeout.
            result = self.monitors[node] = self.act(node, "monitor", interval=str(INTERVAL_S * 1000))
            if result.code is not None or not self.world[node].is_on:
                break
        if result.code not in HEALTHY[self.roles[node]]:
            self.failed.add(node)
            if result.code in (*HEALTHY[PRIMARY], FAILED_PROMOTED):
                self.roles[node] = PRIMARY
        return result

    # Transitions -----------------------------------------------------------------------------------------------------

    def run(self, seconds, until=lambda: False):
        """Manage the servers for this time. Return True as soon as the condition holds after a round of monitors."""
        end = self.world.now + seconds
        while True:
            self.settle()
            for node in self.running():
                if self.world[node].is_on and not self.failed:
                    self.monitor(node)
            is_idle = not any(self._plan().values())
            if is_idle and until():
                return True
            if self.world.now >= end:
                return False
            self.world.pass_time(INTERVAL_S if is_idle else 0.1)

    def settle(self):
        """Run transitions until nothing is left to do. Promotions that keep failing are retried by the next call."""
        for _ in range(8):
            if not any((plan := self._plan()).values()):
                return
            self._execute(plan)
        self.world.pass_time(INTERVAL_S)

    def _plan(self):
        world, running = self.world, self.running()
        online = [name for name, host in world.hosts.items() if host.is_on]
        for node in world.hosts.keys() - online:
            world.scores[node] = None
        has_quorum = len(online) > 1 or len(world.hosts) == 2
        wanted = [node for node in online if has_quorum and node not in self.banned | self.unstartable]
        stop = [node for node in running if node in self.failed or node not in wanted]
        start = [node for node in wanted if node in stop or node not in running]
        chosen = max((node for node in wanted if self._priority(node) >= 0), key=self._priority, default=None)
        demote = [node for node in running if self.roles[node] == PRIMARY and (node in stop or node != chosen)]
        promote = [chosen] if chosen and (self.roles[chosen] != PRIMARY or chosen in demote) else []
        return {"demote": demote, "stop": stop, "start": start, "promote": promote}

    def _priority(self, node):
        score = self.world.scores.get(node)
        if node == self.preferred and score != Score.NEVER:
            return math.inf
        return -1 if score is None else score

    def _execute(self, plan):
        lists = {f"notify_{name}_uname": " ".join(nodes) for name, nodes in (plan | {"active": self.running()}).items()}
        scores, online = dict(self.world.scores), [each for each in self.world.hosts.values() if each.is_on]
        for action, nodes in plan.items():
            if not nodes:
                continue
            self._notify("pre", action, plan, lists)
            results = [self._change(node, action, lists) for node in nodes]
            self._notify("post", action, plan, lists)
            if not all(results) or self.world.scores != scores or not all(each.is_on for each in online):
                return

    def _change(self, node, action, lists):
        """Run an action of a transition, and return True if it has succeeded. A fenced node needs none."""
        host = self.world[node]
        self.monitors.pop(node, None)
        is_done = self.act(node, action, **lists).code == SUCCESS if host.is_on else action in ("demote", "stop")
        self.roles[node] = {"promote": PRIMARY, "stop": STOPPED}.get(action, REPLICA)
        if action == "stop":
            self.failed.discard(node)
            if not is_done:
                self.fenced.append(node)
                host.power_off()
        elif not is_done:
            self.failed.add(node)
            if action == "start":
                self.unstartable.add(node)
        return is_done

    def _notify(self, when, action, plan, lists):
        """Leave out the notifications that the agent's script drops."""
        event = f"{when}-{action}"
        if event not in WITH_WORK or (event in ("post-demote", "post-stop") and plan["promote"]):
            return
        for node in self.running():
            if self.world[node].is_on and not (event == "pre-promote" and node in plan["promote"]):
                self.act(node, "notify", notify_type=when, notify_operation=action, **lists)


def _has_cause_to_fail(world, host):
    """Return True if the manual lets this server's monitor fail."""
    server = host.postmaster
    if not server or server.is_frozen or server.phase == "stopping":
        return True
    if server.is_primary:
        return server.is_promoted_by_hand or CONFIRMERS in host.altered
    has_diverged = any(each.is_primary and not each.has_all_of(host) for each in world.hosts.values())
    return has_diverged or any(value > server.limits[name] for name, value in host.limits.items())


def _excuses_monitor(injected):
    """A monitor needs its process and the local files, but neither a login nor the CIB."""
    if not injected:
        return False
    fault, step = injected
    return not (fault in (FAIL, FAIL_MIDWAY) and step.startswith(("psql", "cibadmin", "crm_")))


def running_cluster(size=3, *, has_archive=False):
    """Return the manager of a healthy cluster with the primary n1."""
    return pickle.loads(_started_cluster(size, has_archive))


@functools.cache
def _started_cluster(size, has_archive):
    manager = Manager(World([f"n{number + 1}" for number in range(size)], has_archive=has_archive))
    assert manager.run(30, manager.is_well) and manager.primary == "n1", manager.results
    manager.results.clear()
    return pickle.dumps(manager)
