# SPDX-License-Identifier: GPL-2.0-or-later
"""The actions of an operator on a simulated cluster, as used by scenarios and the swarm.

A method that needs an answer from a worker runs the simulation until the answer arrives.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TypeVar

from msgspec.structs import replace

from ha.ccm.msg import GetMembership, GoingOn, GoOnWithout, MembershipEvent
from ha.cib.msg import Answer, Query, Write, Written
from ha.crm.msg import AddNode, Cleanup, Done, GetState, RemoveNode, State
from ha.lib.machine import Message
from ha.runner.model import NODE_STARTED_RECORD, STARTED_DEVICES_RECORD
from ha.sim.adapters import lrm, stonith
from ha.sim.agents import Misbehaviour
from ha.sim.computer import Computer
from ha.sim.configuration import node_ids
from ha.sim.host import Slowness
from ha.sim.node import Node
from ha.sim.power import SwitchFault
from ha.sim.process import Process
from ha.sim.programs import Program
from ha.sim.world import World
from ha.stonith.msg import ConfirmFenced, FenceAction, Fenced, FenceNode

ANSWER_LIMIT_MS = 30_000
"""The timeout for a worker's answer."""

FORCE_POLL_MS = 100
"""The polling interval of `go_on_without`."""

QUIET_MS = 3_000
"""After this long without activity in the trace, the crmds are asked whether they are idle."""

IDLE_LIMIT_MS = 600_000
"""The default timeout for a cluster to become idle."""

FOLLOWING = "S_NOT_DC"
"""The state of a crmd that is not the DC. It counts as idle if it knows a DC."""

M = TypeVar("M", bound=Message)


class OperatorError(Exception):
    """An action of the operator is impossible, or got no answer. The message gives the reason."""


class NotIdle(Exception):
    """The cluster did not converge in time. The message names what is still busy or wrong."""


class Cluster:
    def __init__(self, world: World) -> None:
        self.world = world
        self._requests = 0

    def node(self, name: str) -> Node:
        if name not in self.world.nodes:
            raise OperatorError(f"there is no node {name}; there are {', '.join(self.world.nodes)}")
        return self.world.nodes[name]

    def computer(self, name: str) -> Computer:
        """Return the cluster node or remote host of this name."""
        return self.world.computers.get(name) or self.node(name)

    def process(self, node: str, worker: str) -> Process:
        process = self.node(node).processes.get(worker)
        if process is None:
            raise OperatorError(f"no {worker} runs on {node}")
        return process

    def powered(self) -> list[Node]:
        return [node for node in self.world.nodes.values() if node.powered]

    # Faults ----------------------------------------------------------------------------------------------------------

    def start(self, names: Iterable[str], *, starts_workers: bool = True) -> None:
        for name in names:
            self.computer(name).is_held_off = False
            self.computer(name).power_on(starts_workers=starts_workers)

    def start_workers(self, name: str) -> None:
        """Start the cluster software on a machine that is on, like `systemctl start`."""
        node = self.node(name)
        if not node.powered or node.processes:
            raise OperatorError(f"{name} is off, or its workers run")
        self.world.log(name, "operator", "start workers")
        lrm.spool(node.host).records[NODE_STARTED_RECORD] = b""
        stonith.spool(node.host).records.pop(STARTED_DEVICES_RECORD, None)
        node.supervisor.start()

    def power_off(self, name: str) -> None:
        """Cut the node's power, and keep it off until `start`."""
        self.computer(name).is_held_off = True
        self.computer(name).power_off("by the operator")

    def kill(self, node: str, worker: str) -> None:
        self.world.log(node, "operator", f"kill {worker}")
        process = self.process(node, worker)
        self.node(node).supervisor.died(process)

    def restart(self, node: str, worker: str) -> None:
        """Restart a worker cleanly, like `supervisorctl restart`."""
        self.world.log(node, "operator", f"restart {worker}")
        process = self.process(node, worker)
        self.node(node).supervisor.restart(process)

    def crash(self, node: str, worker: str, effects: int) -> None:
        """Make the worker die after it has carried out this many more effects."""
        self.process(node, worker).crash_after = effects

    def freeze(self, node: str, worker: str) -> None:
        self.world.log(node, "operator", f"freeze {worker}")
        process = self.process(node, worker)
        if not process.frozen:
            process.freeze()
            self.node(node).supervisor.froze(process)

    def thaw(self, node: str, worker: str) -> None:
        self.world.log(node, "operator", f"thaw {worker}")
        process = self.process(node, worker)
        if process.frozen:
            self.node(node).supervisor.thawed(process)
            process.thaw()

    def slow_down(self, node: str, worker: str, slowness: Slowness) -> None:
        """Make every step of this worker cost virtual time from now on."""
        kinds = self.world.installation.kinds
        if worker not in kinds:
            raise OperatorError(f"there is no worker {worker}; there are {', '.join(kinds)}")
        self.node(node).host.slow_workers[worker] = slowness

    def cut(self, one: str, other: str, *, both_ways: bool = True, medium: str = "") -> None:
        self.computer(one), self.computer(other)
        arrow = "<->" if both_ways else "->"
        self.world.log("network", "operator", f"cut {one} {arrow} {other}{' on ' + medium if medium else ''}")
        self.world.network.cut(one, other, medium)
        if both_ways:
            self.world.network.cut(other, one, medium)

    def isolate(self, name: str) -> None:
        """Partition a node from all other nodes."""
        for other in self.world.nodes:
            if other != name:
                self.cut(name, other)

    def heal(self) -> None:
        self.world.log("network", "operator", "heal")
        self.world.network.heal_all()

    def misbehave(self, rule: Misbehaviour) -> None:
        self.world.misbehaviours.append(rule)

    def behave(self) -> None:
        """Remove all injected faults from agents and fence devices."""
        self.world.misbehaviours.clear()
        self.world.switch.faults.clear()
        self.world.switch.status_faults.clear()

    def break_switch(self, fault: SwitchFault) -> None:
        self.world.switch.faults.append(fault)

    def fence(self, target: str, at: str, action: FenceAction = "off") -> None:
        """Run `stonith_admin --fence TARGET`, or `--reboot`, on the node `at`."""
        timeout_ms = ANSWER_LIMIT_MS - 1_000
        request = FenceNode(request_id=self.request_id(), target=target, action=action, timeout_ms=timeout_ms)
        result = self.ask(at, "stonithd", request, Fenced)
        assert result.ok, result.reason

    def shut_down(self, name: str) -> None:
        """Begin a clean shutdown of the node: resources first, then workers. The machine stays on."""
        self.node(name).supervisor.leave()

    def end_workers(self, name: str) -> None:
        """Stop all workers without waiting for the crmd to stop the node's resources."""
        self.node(name).supervisor.left()

    def change_nodes(self, change: str, name: str, at: str) -> str:
        """Run `ha node add NAME` or `ha node delete NAME` on `at`. Return "done", or the reason for a refusal."""
        request: Message
        if change == "add":
            request = AddNode(request_id=self.request_id(), node=name)
        else:
            request = RemoveNode(request_id=self.request_id(), node=name)
        done = self.ask(at, "crmd", request, Done)
        return done.reason if done.rc else "done"

    def go_on_without(self, names: Sequence[str], at: str) -> str:
        """Run `ha membership go-on-without NAME ...` on the node `at`. Return "done", or the reason for a refusal."""
        request = GoOnWithout(nodes=tuple(names))
        limit_us = self.world.agenda.now_us + ANSWER_LIMIT_MS * 1000
        answer = self.ask(at, "ccm", replace(request, dry_run=True), GoingOn)
        for name in () if answer.refused else names:
            self.ask(at, "stonithd", ConfirmFenced(request_id=self.request_id(), target=name), Fenced)
        while not answer.done:
            if answer.refused or self.world.agenda.now_us >= limit_us:
                return answer.refused or "not all that are left agree"
            self.world.run_for(FORCE_POLL_MS)
            answer = self.ask(at, "ccm", request, GoingOn)
        membership = self.ask(at, "ccm", GetMembership(), MembershipEvent)
        for name in names:
            while membership.view is not None and name not in membership.view.votes:
                outcome = self.change_nodes("delete", name, at)
                if outcome == "done" or self.world.agenda.now_us >= limit_us:
                    break
                self.world.run_for(FORCE_POLL_MS)
        return "done"

    def clean_up(self, resource_id: str, at: str, *, only_failed: bool) -> str:
        """Run `crm_resource --cleanup` if `only_failed`, else `--refresh`, and return the answer. "" means all
        resources.
        """
        request = Cleanup(request_id=self.request_id(), resource_id=resource_id, only_failed=only_failed)
        return self.ask(at, "crmd", request, Done).reason

    def fill_disk(self, name: str, *, full: bool) -> None:
        self.world.log(name, "operator", "the disk is full" if full else "the disk has room")
        self.node(name).disk.full = full

    # Programs --------------------------------------------------------------------------------------------------------

    def request_id(self) -> str:
        self._requests += 1
        return f"operator-{self._requests}"

    def ask(self, node: str, worker: str, message: Message, answer: type[M]) -> M:
        """Send a request to a worker, and return its first reply of the type `answer`. Raises OperatorError if none
        comes.
        """
        replies: list[Message | None] = []
        program = Program("operator", self.process(node, worker), replies.append)
        program.send(message)
        waiting = self.world.run_while(
            lambda: not any(isinstance(m, answer) or m is None for m in replies), ANSWER_LIMIT_MS
        )
        program.hang_up()
        for reply in replies:
            if isinstance(reply, answer):
                return reply
        reason = "hung up" if waiting else "did not answer"
        raise OperatorError(f"{worker} on {node} {reason} when asked {type(message).__name__}")

    def write(self, node: str, write: Write) -> Written:
        written = self.ask(node, "cib", write, Written)
        outcome = f"{written.outcome}{' ' + str(written.version) if written.version else ''}"
        reason = f" ({written.rc}: {written.reason})" if written.outcome != "committed" else ""
        self.world.log(node, "operator", f"{write.operation} {write.scope or write.xpath}: {outcome}{reason}")
        return written

    def configure(self, node: str, xml: str) -> Written:
        """Merge a <configuration> element into the CIB, through the cib of this node."""
        return self.write(node, self.merging(xml))

    def merging(self, xml: str) -> Write:
        return Write(
            request_id=self.request_id(), operation="modify", scope="configuration", xml=xml, allow_create=True
        )

    def query(self, node: str, xpath: str = "") -> Answer:
        return self.ask(node, "cib", Query(request_id=self.request_id(), xpath=xpath), Answer)

    def node_ids(self, node: str) -> dict[str, str]:
        return node_ids(self.query(node, "/cib/configuration/nodes").xml)

    def state(self, node: str) -> State:
        return self.ask(node, "crmd", GetState(request_id=self.request_id()), State)

    # Idleness --------------------------------------------------------------------------------------------------------

    def run_until_idle(self, limit_ms: int = IDLE_LIMIT_MS) -> None:
        """Run until the trace is quiet and every crmd reports that it is idle. Raises NotIdle after `limit_ms`."""
        limit_us = self.world.agenda.now_us + limit_ms * 1000
        while True:
            left_ms = (limit_us - self.world.agenda.now_us) // 1000
            quiet = self.world.run_while(lambda: not self.world.is_quiet(QUIET_MS), max(left_ms, 0), poll_ms=50)
            busy = self.busy() if quiet else ["acts and notes go on"]
            if not busy:
                return
            if self.world.agenda.now_us >= limit_us or not quiet:
                raise NotIdle(f"not idle after {limit_ms / 1000:g} s: {'; '.join(busy)}")
            self.world.run_for(500)

    def busy(self) -> list[str]:
        """Return one description for each running crmd that is not idle."""
        found: list[str] = []
        for node in self.powered():
            if "crmd" not in node.processes or node.paused:
                continue
            try:
                state = self.state(node.name)
            except OperatorError as error:
                found.append(str(error))
                continue
            if not state.idle and not (state.fsm == FOLLOWING and state.dc):
                found.append(f"{node.name} is in {state.fsm} with DC {state.dc or 'unknown'}")
            elif state.is_survivor and state.is_fencing_peer and not state.peer_failure:
                found.append(f"{node.name} has yet to fence its peer")
        return found

    def places(self) -> dict[str, list[str]]:
        """Return the nodes on which each resource may be active, according to the agents rather than the CIB."""
        places: dict[str, list[str]] = {}
        for node in self.world.computers.values():
            for resource_id in node.agents.states:
                if node.agents.may_be_active(resource_id):
                    places.setdefault(resource_id, []).append(node.name)
        return dict(sorted(places.items()))
