# SPDX-License-Identifier: GPL-2.0-or-later
"""What is really wrong in a quiet simulated cluster, according to its machines, processes and agents.

The configuration shows what the operator wants. The status is not consulted. Every injected fault leaves a line in the
trace, so a fault is at least as old as the quiet. One that only a monitor can find counts when that has had its time.
"""

from __future__ import annotations

from collections.abc import Iterator

from lxml import etree

from ha.cib.language.options import ClusterOptions
from ha.cib.model.tickets import is_granted, states_in
from ha.lrm.msg import OVERDUE_MARGIN_MS
from ha.sim.agenda import MS
from ha.sim.monitoring import SLACK_MS, monitor_intervals
from ha.sim.remote.hosts import remote_hosts
from ha.sim.world import World

MONITOR_TIMEOUT_MS = 20_000
"""No monitor in the swarm has a longer timeout."""

DEVICES = "configuration/resources//primitive[@class='stonith']"
OVERRIDES = "|".join(f"/cib/configuration//nvpair{condition}" for condition in (
    f"[@name='{ClusterOptions.maintenance_mode.name}'][@value='true']",
    "[@name='maintenance' or @name='standby'][@value='true' or @value='on']",
    "[@name='is-managed'][@value='false']",
    "[@name='target-role'][@value!='Started']",
))  # fmt: skip
"""The settings with which an operator suspends the cluster's work."""


class Truth:
    """The faults at this moment, each as a sentence."""

    def __init__(self, world: World, cib: etree._Element) -> None:
        self._world, self._cib = world, cib
        self._quiet_ms = (world.agenda.now_us - world.env.last_activity_us) // MS
        self._members = [
            world.nodes[node.get("uname", "")]
            for node in cib.iterfind("configuration/nodes/node")
            if node.get("type") != "remote"
        ]
        self.has_overrides = bool(cib.xpath(OVERRIDES))
        switch = f"configuration/crm_config//nvpair[@name='{ClusterOptions.fencing_enabled.name}'][@value='false']"
        self.has_fencing = cib.find(switch) is None

    def faults(self) -> list[str]:
        """Return the faults that the verdict must not overlook. It cannot see monitors run on a remote node."""
        return [*self._of_members(), *self._of_fencing(), *self._of_actions(), *self._of_resources()]

    def is_checkable(self) -> bool:
        """Return False if there are remote nodes, or a fence device that has not been tested for every member."""
        is_tested = self._world.switch.tested >= {node.name for node in self._members}
        return not remote_hosts(self._world) and (is_tested or self._cib.find(DEVICES) is None)

    def _of_members(self) -> Iterator[str]:
        needed = [kind.name for kind in self._world.installation.kinds.values() if not kind.on_demand]
        for node in self._members:
            if not node.powered or node.paused:
                yield f"{node.name} is {'paused' if node.powered else 'off'}"
                continue
            yield from (f"{name} does not run on {node.name}" for name in needed if name not in node.processes)
            yield from self._of_monitors(node.name)
        if not any("pengine" in node.processes and "tengine" in node.processes for node in self._members):
            yield "no node has the workers of a DC"

    def _of_fencing(self) -> Iterator[str]:
        lasting = (each for each in self._world.switch.faults if each.count is None and not each.node)
        is_broken = any(each.kind in ("fails", "hangs") for each in lasting)
        for device in self._cib.iterfind(DEVICES):
            if is_broken and self.has_fencing and self._has_had_time(device.get("id", "")):
                yield "the fence device is broken"

    def _of_actions(self) -> Iterator[str]:
        for name, computer in self._world.computers.items():
            calls = (call for call, _ in computer.agents.running.values() if call.operation != "monitor")
            yield from (f"the {call.operation} of {call.resource_id} still runs on {name}" for call in calls)

    def _of_resources(self) -> Iterator[str]:
        for top in self._cib.iterfind("configuration/resources/*"):
            if top.xpath(".//nvpair[@name='target-role'][@value!='Started']") or self._lacks_ticket(top):
                continue
            is_promotable = top.find("meta_attributes/nvpair[@name='promotable'][@value='true']") is not None
            for primitive in top.iter("primitive"):
                if primitive.get("class") != "stonith" and primitive.get("type") != "remote":
                    yield from self._of_resource(primitive.get("id", ""), top.tag == "clone", is_promotable)

    def _lacks_ticket(self, resource: etree._Element) -> bool:
        states = states_in(self._cib)
        needed = self._cib.iterfind(f"configuration/constraints/rsc_ticket[@rsc='{resource.get('id')}']")
        return not all(is_granted(states.get(each.get("ticket", ""), {})) for each in needed)

    def _of_resource(self, name: str, is_clone: bool, is_promotable: bool) -> Iterator[str]:
        states = [each.agents.states[name] for each in self._world.computers.values() if name in each.agents.states]
        active = [state for state in states if state != "stopped"]
        may_be_unnoticed = "stopped" in states or bool(remote_hosts(self._world))  # it has crashed, or its host has
        if len(active) > 1 and not is_clone:
            yield f"{name} runs {len(active)} times"
        elif may_be_unnoticed and not self._has_had_time(name):
            return
        elif not active:
            yield f"{name} does not run"
        elif is_promotable and "promoted" not in active:
            yield f"{name} is not promoted"

    def _has_had_time(self, name: str) -> bool:
        """Return True if a monitor of this resource must have ended during the quiet, in whichever role."""
        intervals = monitor_intervals(self._cib, name) + monitor_intervals(self._cib, name, is_promoted=True)
        return bool(intervals) and self._quiet_ms > _limit_ms(max(intervals))

    def _of_monitors(self, node: str) -> Iterator[str]:
        agents = self._world.computers[node].agents
        running = {(call.resource_id, call.interval_ms) for call, _ in agents.running.values()}
        for name, state in sorted(agents.states.items()):
            for interval_ms in monitor_intervals(self._cib, name, is_promoted=state == "promoted"):
                age_ms = (self._world.agenda.now_us - agents.monitored_us.get((name, interval_ms), 0)) // MS
                is_due = state != "stopped" and (name, interval_ms) not in running
                if is_due and min(age_ms, self._quiet_ms) > _limit_ms(interval_ms):
                    yield f"{name} has not been monitored on {node} for {age_ms} ms"


def _limit_ms(interval_ms: int) -> int:
    """Return the time after which a monitor has either ended again or is overdue."""
    return interval_ms + MONITOR_TIMEOUT_MS + OVERDUE_MARGIN_MS + SLACK_MS
