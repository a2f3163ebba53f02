# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulates the stonithds of several nodes, with scripted fence agents and spools that survive a restart."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from ha.ccm.msg import EventName, GetViewProof, Member, MembershipEvent, View, ViewId, ViewProof
from ha.cib.msg import Answer, Changed, Query, Subscribe, Version
from ha.heartbeat.msg import ModuleStatus
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Everyone,
    Execute,
    Fence,
    Finished,
    Local,
    Message,
    Received,
    Remote,
    Reply,
    Send,
    Wall,
)
from ha.lib.sbd.model import Daemon
from ha.runner.model import Adopted, AdoptedJob
from ha.stonith.core.manager import build
from ha.stonith.model.execution import (
    AdoptFenceAgents,
    AwaitFenceAgent,
    DropFenceJob,
    FenceAgentResult,
    FenceDone,
    FenceMetadata,
    KeepFenceRecord,
    KillFenceAgent,
    ReadFenceMetadata,
    RunFenceAgent,
)
from ha.stonith.model.sbd import FindSbdWatchers, SbdWatchers
from ha.stonith.model.sbd_lease import ReadSbdSetup, SbdSetup
from ha.stonith.model.sbd_slot import ReadSbdSlotName
from ha.stonith.model.sbd_timeout import ReadSbdMsgwait
from ha.stonith.msg import DeviceOperation, DeviceOperationDone, Fenced, FenceNode, RunDevice
from tests.harness import Killed as Killed
from tests.harness import Simulation, Worker

CRMD, LRMD = Local("crmd"), Local("lrmd")
WALL_OFFSET_MS = 1_700_000_000_000
METADATA = FenceMetadata(
    parameters=("action", "plug", "ip"),
    actions=("on", "off", "reboot", "status", "list", "monitor", "metadata"),
)


@dataclass(slots=True)
class Call:
    """One run of a fence agent. If `end_ms` is None, it hangs until killed."""

    node: str
    job: str
    request: RunFenceAgent
    begin_ms: int
    end_ms: int | None
    result: FenceAgentResult

    def __str__(self) -> str:
        return f"{self.node}: {self.request.device} {self.request.action} {self.request.target}".strip()


@dataclass(slots=True)
class Behaviour:
    duration_ms: int | None = 100
    result: FenceAgentResult = field(default_factory=lambda: FenceAgentResult(ok=True))


OK = Behaviour()
FAILS = Behaviour(result=FenceAgentResult(ok=False, rc=1, reason="failed (exit code 1)"))
HANGS = Behaviour(duration_ms=None)


class Node(Worker):
    def __init__(self, world: World, name: str) -> None:
        super().__init__(world, name)
        self.world = world
        self.records: dict[str, bytes] = {}
        self.jobs: dict[str, tuple[bytes, Call]] = {}
        self.told: list[Message] = []
        self.replies: list[Message] = []
        self.lrmd: list[DeviceOperationDone] = []
        self.sbd = Daemon()
        self.sbd_slot: str | OSError | None = name
        """The outcome of reading the name of sbd's slot. None if the reading hangs."""
        self.slot_readings = 0
        self.sbd_setup: SbdSetup | OSError = SbdSetup(watchdog_s=5, loop_s=1, io_s=3)
        self.msgwait_s: int | OSError = 10
        self.old_cib: tuple[str, Version] | None = None
        """The configuration and version with which this node's cib answers while it is behind."""
        self.start()

    def start(self) -> None:
        self.effects_left = None
        self.awaited: dict[str, str] = {}
        self.spawn(build(node=self.name), f"{self.name}.{self.starts + 1}")
        self.give(Wall(WALL_OFFSET_MS))
        self.give(Connected(Local("cib")))
        self.give(Received(Local("ccm"), self.world.membership()))

    def fences(self, target: str, action: str = "reboot", key: str = "f1", **more: object) -> None:
        more.setdefault("timeout_ms", 60_000)
        more.setdefault("view", self.world.view_id)
        request = FenceNode(request_id=key, target=target, action=action, **more)  # type: ignore[arg-type]
        self.give(Received(CRMD, request))

    def device(self, operation: str, key: str, device: str = "power", timeout_ms: int = 20_000, **values: str) -> None:
        request = DeviceOperation(
            request_id=key,
            device=device,
            agent="fence_test",
            operation=operation,
            timeout_ms=timeout_ms,
            parameters=values,
        )
        self.give(Received(LRMD, request))

    def program(self, message: Message, serial: int = 1) -> None:
        self.give(Received(Client("stonith_admin", serial, 0), message))

    def fenced(self) -> list[Fenced]:
        return [message for message in self.told if isinstance(message, Fenced)]

    # Effects ---------------------------------------------------------------------------------------------------------

    def carry_out(self, effect: Effect) -> None:
        match effect:
            case Send(Local("crmd"), message):
                self.told.append(message)
            case Send(Local("lrmd"), DeviceOperationDone() as message):
                self.lrmd.append(message)
            case Send(Local("ccm"), GetViewProof(since=since)):
                if self.name in self.world.members and self.world.proves_views:
                    proof = ViewProof(view=self.world.view_id, quorate=self.world.quorate, since=since)
                    self.give(Received(Local("ccm"), proof))
            case Send(Local("cib"), Subscribe()):
                self.give(Received(Local("cib"), self.world.changed(whole=True)))
            case Send(Local("connectd" | "gatewayd"), message):
                self.replies.append(message)
            case Send(Local("cib"), Query() as query) if query.xpath:
                if self.world.node_states is not None:
                    self.give(Received(Local("cib"), Answer(request_id=query.request_id, xml=self.world.node_states)))
            case Send(Local("cib"), Query() as query):
                xml, version = self.old_cib or (self.world.configuration, self.world.version)
                self.give(Received(Local("cib"), Answer(request_id=query.request_id, xml=xml, version=version)))
            case Send(Remote(node, "stonithd"), message):
                self.world.mail.append((self.name, node, message))
            case Send(Everyone("stonithd"), message):
                self.world.mail += [(self.name, node, message) for node in self.world.names]
            case Reply(_, message):
                self.replies.append(message)
            case Fence(operation, request):
                acts = isinstance(request, RunFenceAgent) and request.action not in ("list", "monitor", "status")
                assert acts or isinstance(request, AwaitFenceAgent)
                self.execute(operation, request)
            case Execute(operation, request):
                assert not isinstance(request, RunFenceAgent) or request.action in ("list", "monitor", "status")
                self.execute(operation, request)
            case _:
                super().carry_out(effect)

    def execute(self, operation: str, request: object) -> None:
        match request:
            case RunFenceAgent():
                how = self.world.behave(self.name, request)
                duration_ms, result = how.duration_ms, how.result
                if duration_ms is None or duration_ms > request.timeout_ms:
                    duration_ms = request.timeout_ms
                    result = FenceAgentResult(ok=False, rc=1, fate="timeout", reason="the agent did not end")
                call = Call(self.name, request.job, request, self.world.now, self.world.now + duration_ms, result)
                assert request.target != self.name or request.action in ("on", "status") or len(self.world.members) == 1
                self.world.calls.append(call)
                self.jobs[request.job] = (request.ticket, call)
                self.awaited[request.job] = operation
                self.expect_end(request.job)
            case AwaitFenceAgent(job=job):
                self.awaited[job] = operation
                self.expect_end(job)
            case KillFenceAgent(job=job):
                call = self.jobs[job][1]
                call.end_ms = self.world.now
                call.result = FenceAgentResult(ok=False, rc=1, fate="error", reason="killed")
                self.expect_end(job)
                self.give(Finished(operation, FenceDone()))
            case DropFenceJob(job=job):
                del self.jobs[job]
                self.give(Finished(operation, FenceDone()))
            case KeepFenceRecord():
                self.records[request.name] = request.data
                if request.drop:
                    self.crash_point()  # between writing the record and dropping the job
                    del self.jobs[request.drop]
                self.give(Finished(operation, FenceDone()))
            case AdoptFenceAgents():
                jobs = tuple(AdoptedJob(job=job, ticket=ticket) for job, (ticket, _) in sorted(self.jobs.items()))
                self.give(Finished(operation, Adopted(records=dict(self.records), jobs=jobs)))
            case FindSbdWatchers():
                self.give(Finished(operation, SbdWatchers(self.sbd)))
            case ReadSbdSlotName():
                self.slot_readings += 1
                if self.sbd_slot is not None:
                    self.give(Finished(operation, self.sbd_slot))
            case ReadSbdSetup():
                self.give(Finished(operation, self.sbd_setup))
            case ReadSbdMsgwait():
                self.give(Finished(operation, self.msgwait_s))
            case ReadFenceMetadata():
                if self.world.answers_metadata:
                    self.give(Finished(operation, self.world.metadata))
            case _:
                raise AssertionError(request)

    def left_jobs(self) -> list[Call]:
        """Return the jobs that have ended, or never will, and were not dropped."""
        calls = [call for _, call in self.jobs.values()]
        return [call for call in calls if call.end_ms is None or call.end_ms <= self.world.now]

    def expect_end(self, job: str) -> None:
        call = self.jobs[job][1]
        if call.end_ms is not None:
            self.schedule(call.end_ms, partial(self.finish_job, call), first=True)

    def finish_job(self, call: Call) -> None:
        if call.job in self.awaited:
            self.give(Finished(self.awaited.pop(call.job), call.result))


class World(Simulation):
    """Simulated nodes that share one configuration and are initially all in one view."""

    def __init__(
        self,
        resources: str,
        names: tuple[str, ...] = ("n1", "n2", "n3"),
        behave: Callable[[str, RunFenceAgent], Behaviour] = lambda node, request: OK,
        constraints: str = "",
        topology: str = "",
        **options: str,
    ) -> None:
        super().__init__(1_000, between_actions=self._settle_when_idle)
        self.behave = behave
        self.metadata = METADATA
        self.answers_metadata = True
        self.configuration = (
            "<configuration><crm_config>"
            + properties(**options)
            + "</crm_config><nodes>"
            + "".join(f'<node id="{index}" uname="{name}"/>' for index, name in enumerate(names))
            + f"</nodes><resources>{resources}</resources><constraints>{constraints}</constraints>"
            f"<fencing-topology>{topology}</fencing-topology></configuration>"
        )
        self.node_states: str | None = None
        """The cib's answer to a query for the states of remote nodes. None if it does not answer."""
        self.instance = 1
        self.names = self.members = names
        self.lives = dict.fromkeys(names, "first")
        self.quorate = True
        self.proves_views = True
        self.mail: list[tuple[str, str, Message]] = []
        self.lost_mail: Callable[[str, str, Message], bool] = lambda sender, to, message: False
        self.survivors: set[str] = set()
        """The nodes that answer after their fencing. No agent stops a node here, but the others are silent then."""
        self.calls: list[Call] = []
        self.generation = 0
        self.version = Version(0, 1, 0)
        self.nodes = {name: Node(self, name) for name in names}
        self.settle()

    @property
    def view_id(self) -> ViewId:
        return ViewId(self.instance, "ccm")

    def membership(self) -> MembershipEvent:
        members = tuple(Member(name, 1, self.lives[name]) for name in self.members)
        votes = dict.fromkeys(self.names, 1)
        event: EventName = "NEW_MEMBERSHIP" if self.quorate else "INVALID"
        return MembershipEvent(event=event, view=View(self.view_id, members, self.quorate, votes=votes))

    def changed(self, *, whole: bool, sections: tuple[str, ...] = ()) -> Changed:
        self.generation += 1
        text = f"<cib>{self.configuration}</cib>" if whole else ""
        return Changed(generation=self.generation, version=self.version, digest="", whole=text, sections=sections)

    def configure(self, resources: str) -> None:
        """Replace the resources section and notify all nodes of the change."""
        before, _, rest = self.configuration.partition("<resources>")
        self.configuration = f"{before}<resources>{resources}</resources>{rest.partition('</resources>')[2]}"
        for node in self.nodes.values():
            node.give(Received(Local("cib"), self.changed(whole=False, sections=("resources",))))
        self.settle()

    def set_options(self, **options: str) -> None:
        """Replace the cluster options. Underscores in their names stand for hyphens."""
        _, _, rest = self.configuration.partition("</crm_config>")
        self.configuration = f"<configuration><crm_config>{properties(**options)}</crm_config>{rest}"
        for node in self.nodes.values():
            node.give(Received(Local("cib"), self.changed(whole=False, sections=("crm_config",))))
        self.settle()

    def new_view(self, *members: str) -> None:
        self.instance += 1
        self.members = members
        for name in members:
            if self.nodes[name].up:
                self.nodes[name].give(Received(Local("ccm"), self.membership()))
        self.settle()

    def lose(self, name: str) -> None:
        """Freeze and disconnect the node's stonithd, and give the others a view without it."""
        self.nodes[name].up = False
        self.new_view(*(member for member in self.members if member != name))

    def settle(self) -> None:
        while self.mail:
            sender, to, message = self.mail.pop(0)
            up = self.nodes[to].up and self.nodes[sender].up
            is_off = isinstance(message, RunDevice) and message.key.startswith("survivor ") and to not in self.survivors
            if up and not is_off and not self.lost_mail(sender, to, message):
                self.nodes[to].give(Received(Remote(sender, "stonithd"), message))

    def _settle_when_idle(self) -> None:
        """Messages arrive after the timers that expire in the same millisecond."""
        if not self.is_action_due():
            self.settle()

    def restart(self, name: str) -> None:
        """Restart the node's stonithd and announce it to all running nodes."""
        self.nodes[name].start()
        for other in self.nodes.values():
            if other.up:
                other.give(Received(Local("heartbeat"), ModuleStatus(node=name, module="stonithd", up=True)))
        self.settle()

    def advance(self, duration_ms: int) -> None:
        self.run(duration_ms)

    def called(self) -> list[str]:
        return [str(call) for call in self.calls if call.request.action not in ("list", "monitor", "status")]


def properties(**options: str) -> str:
    pairs = "".join(
        f'<nvpair id="o-{name}" name="{name.replace("_", "-")}" value="{value}"/>' for name, value in options.items()
    )
    return f'<cluster_property_set id="cib-bootstrap-options">{pairs}</cluster_property_set>'


def primitive(device: str, agent: str = "fence_test", **parameters: str) -> str:
    pairs = "".join(
        f'<nvpair id="{device}-{name}" name="{name}" value="{value}"/>' for name, value in sorted(parameters.items())
    )
    return (
        f'<primitive id="{device}" class="stonith" type="{agent}">'
        f'<instance_attributes id="{device}-i">{pairs}</instance_attributes></primitive>'
    )


POWER = primitive("power", pcmk_host_list="n1 n2 n3", ip="10.0.0.1")
