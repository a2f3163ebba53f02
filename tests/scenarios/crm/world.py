# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulates a small cluster with real crmd and tengine cores, and scripted fakes of all other modules.

Each fake does the minimum that its module's messages require: the cib applies and publishes writes, lrmd runs
operations with given results, and the scheduler answers from a script.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from lxml import etree
from msgspec.structs import asdict

from ha.attrd import msg as attrd
from ha.attrd.model import failure
from ha.ccm import msg as ccm
from ha.ccm.msg import View, ViewId
from ha.cib import msg as cib
from ha.crm.core.building import build
from ha.crm.core.controller import Controller
from ha.crm.core.dc.triggers import Demand
from ha.crm.model import PROTOCOL_VERSION
from ha.heartbeat.msg import ModuleStatus, NothingRuns
from ha.ipc import codec
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Local,
    Lost,
    Message,
    Note,
    Received,
    Remote,
    Reply,
    Send,
    Wall,
)
from ha.lrm import msg as lrm
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE
from ha.pe.msg import Schedule, Scheduled
from ha.rmd.msg import GetWorkers, LeaveCluster, LeftCluster, StartWorker, StopWorker, Workers
from ha.stonith.msg import Fenced, FenceNode
from ha.te.core.engine import build as build_te
from tests.harness import Simulation, Worker

WALL_MS = 1_700_000_000_000
NEIGHBOURS = ("rmd", "heartbeat", "ccm", "cib", "stonithd", "lrmd", "attrd")
EMPTY_CIB = (
    '<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/><resources/><constraints/>'
    "</configuration><status/></cib>"
)


class Daemon(Worker):
    """The crmd or the tengine ("te") of a node."""

    CRASHES_BEFORE_EFFECT = True

    def __init__(self, world: World, name: str, module: str) -> None:
        super().__init__(world, name)
        self.world = world
        self.module = module

    def on_crash(self) -> None:
        """rmd restarts the crmd 20 ms later."""
        self.world.kill(self.name)
        self.world.at(20, lambda: self.world.start(self.name))

    def carry_out(self, effect: Effect) -> None:
        world, node = self.world, self.world.nodes[self.name]
        match effect:
            case Note(level, text):
                node.log.append(f"{world.now:>7} {self.name} {self.module} {level}: {text}")
            case Reply(_, message):
                codec.decode(codec.encode(message))
                world.replies.append(message)
            case Send(Local(to), message):
                world._local(node, self.module, to, codec.decode(codec.encode(message)))
            case Send(Remote(to, "crmd"), message):
                world._remote(self.name, to, codec.decode(codec.encode(message)))
            case _:
                super().carry_out(effect)


@dataclass
class Node:
    name: str
    daemons: dict[str, Daemon]
    lives: int = 1
    generation: int = 0
    subscribed: bool = False
    lrm: dict[str, dict[tuple[str, int], lrm.OperationResult]] = field(default_factory=dict)
    by_key: dict[str, lrm.OperationResult] = field(default_factory=dict)
    running: dict[str, lrm.RunOperation] = field(default_factory=dict)
    calls: int = 0
    left: bool = False
    nothing_runs: bool = False
    log: list[str] = field(default_factory=list)

    @property
    def crmd(self):
        return self.daemons["crmd"].core

    @property
    def te(self):
        return self.daemons["te"].core

    @property
    def incarnations(self) -> int:
        return self.daemons["crmd"].starts

    def history(self) -> lrm.History:
        return lrm.History(results=[r for t in self.lrm.values() for r in t.values()], running=[*self.running.values()])

    def account(self, serial: int) -> lrm.Account:
        lines = [
            lrm.RecurringLine(resource_id=name, operation=operation, interval_ms=interval_ms, timeout_ms=0)
            for name, known in self.lrm.items()
            for operation, interval_ms in known
            if interval_ms
        ]
        return lrm.Account(serial=serial, recurring=lines, operations=[])


class World(Simulation):
    """A simulated cluster. `decide(cib)` returns the transition graph; `outcome(node, order)` an agent's exit code."""

    def __init__(self, *names: str, decide: Callable[[etree._Element], str] | None = None) -> None:
        super().__init__(1_000)
        self.names = names
        self.feature_sets: dict[str, str] = {}
        self.action_limits: dict[str, int] = {}
        self.too_old: set[str] = set()
        """Nodes whose pengine does not understand the CIB."""
        self.nodes = {name: Node(name, {each: Daemon(self, name, each) for each in ("crmd", "te")}) for name in names}
        self.root = etree.fromstring(EMPTY_CIB)
        self.writer: tuple[ViewId, str] | None = None
        self.done_writes: dict[str, cib.Written] = {}
        self.decide = decide or (lambda root: "<transition_graph/>")
        self.outcome: Callable[[str, lrm.RunOperation], int] = lambda node, order: (
            7 if order.operation == "monitor" and order.interval_ms == 0 else 0
        )
        self.agent_ms = 10
        self.fence_ok: Callable[[str], bool] = lambda target: True
        self.fence_ms = 50
        self.net_ms = 1
        self.sent_late_ms: dict[str, int] = {}
        self.view_late_ms: dict[str, int] = {}
        self.cut: set[tuple[str, str]] = set()
        self.drop: Callable[[str, str, Message], bool] = lambda source, target, message: False
        self.instance = 0
        self.views: dict[str, View] = {}
        self.replies: list[Message] = []
        self.asked_of_attrd: list[Message] = []
        self.attributes: list[tuple[str, str]] = []
        self.ran: list[tuple[str, str]] = []
        self.fences: list[str] = []
        self.schedules: list[int] = []
        self.confirmed: list[str] = []
        self.changes: list[ccm.ChangeNodes] = []
        self.refuse_nodes = ""
        """If set, ccm refuses node changes with this reason."""
        self.mute: set[str] = set()
        self.never_rests = False
        """True if the CIB changes so often that a change notification is always in flight."""
        self.wall_ms = WALL_MS
        self.recheck_at_s = 0

    @property
    def effects(self) -> dict[str, int]:
        """How many effects the crmd of each node has emitted so far."""
        return {name: node.daemons["crmd"].effects_seen for name, node in self.nodes.items()}

    def _set_crash(self, crash: tuple[str, int] | None) -> None:
        for name, node in self.nodes.items():
            node.daemons["crmd"].crash_at = crash[1] if crash and crash[0] == name else None

    crash = property(fset=_set_crash, doc="(node, n): the crmd of that node crashes before its n-th effect.")

    at = Simulation.after

    def run_until(self, condition: Callable[[], bool], limit_ms: int = 600_000) -> int:
        """Run until the condition is true, and return how long that took."""
        begun = self.now
        assert self.run(limit_ms, condition), "the condition never becomes true\n" + self.story()
        return self.now - begun

    # Machines --------------------------------------------------------------------------------------------------------

    def start(self, name: str) -> None:
        """Start or restart a crmd, connect its links, and send it the current view."""
        node = self.nodes[name]
        core = build(
            node=name,
            nodes=self.names,
            deadtime_ms=1_000,
            initdead_ms=5_000,
            feature_set=self.feature_sets.get(name, PROTOCOL_VERSION),
            action_limit=self.action_limits.get(name),
        )
        node.subscribed = node.left = False
        node.daemons["crmd"].spawn(core, seed=1)
        self.step(name, "crmd", Wall(WALL_MS))
        for module in NEIGHBOURS:
            self.step(name, "crmd", Connected(Local(module)))
        for other in self.names:
            up = self.nodes[other].crmd is not None
            if other != name and up:
                self.give(name, "heartbeat", ModuleStatus(node=other, module="crmd", up=True))
                self.give(other, "heartbeat", ModuleStatus(node=name, module="crmd", up=True))
        if name in self.views:
            self.give(name, "ccm", self._event(self.views[name]))

    def kill(self, name: str, module: str = "crmd") -> None:
        node = self.nodes[name]
        if module == "tengine":
            node.daemons["te"].kill()
            self.step(name, "crmd", Lost(Local("tengine")))
            return
        assert module == "crmd"
        node.daemons["crmd"].kill()
        if node.te is not None:
            self.step(name, "te", Lost(Local("crmd")))
            node.daemons["te"].kill()
        for other in self.names:
            if other != name and (other, name) not in self.cut:
                self.give(other, "heartbeat", ModuleStatus(node=name, module="crmd", up=False))

    def power_off(self, name: str) -> None:
        node = self.nodes[name]
        for daemon in node.daemons.values():
            daemon.kill()
        node.lrm, node.by_key, node.running = {}, {}, {}
        node.lives += 1
        self.views.pop(name, None)

    def step(self, name: str, module: str, event: Event) -> None:
        self.nodes[name].daemons[module].give(event)

    def give(self, name: str, module: str, message: Message, delay_ms: int = 0) -> None:
        """Deliver a message from a local worker to a crmd after `delay_ms`."""
        incarnation = self.nodes[name].incarnations

        def deliver() -> None:
            if self.nodes[name].incarnations == incarnation:
                self.step(name, "crmd", Received(Local(module), message))

        self.at(delay_ms, deliver)

    def ask(self, name: str, message: Message) -> None:
        self.step(name, "crmd", Received(Client("test", 1, 0), message))

    def _remote(self, source: str, target: str, message: Message) -> None:
        if (source, target) in self.cut or self.drop(source, target, message):
            return
        incarnation = self.nodes[target].incarnations

        def deliver() -> None:
            if self.nodes[target].incarnations == incarnation:
                self.step(target, "crmd", Received(Remote(source, "crmd"), message))

        self.at(self.net_ms + self.sent_late_ms.get(source, 0), deliver)

    # Membership ------------------------------------------------------------------------------------------------------

    def agree(self, *members: str, quorate: bool | None = None, left: tuple[str, ...] = ()) -> View:
        """Form a new view and send it to its members."""
        self.instance += 1
        before = [n for n in members if n in self.views]
        old = {m for n in before for m in self.views[n].names()}
        ages = {m.node: m.born_on for n in before for m in self.views[n].members}
        listed = sorted(members, key=lambda n: (ages.get(n, self.instance), self.names.index(n)))
        for name in members:
            mine = set(self.views[name].names()) if name in self.views else {name}
            view = View(
                id=ViewId(instance=self.instance, coordinator="c"),
                members=tuple(
                    ccm.Member(node=n, born_on=ages.get(n, self.instance), life=f"{n}.{self.nodes[n].lives}")
                    for n in listed
                ),
                quorate=quorate if quorate is not None else len(members) * 2 > len(self.names),
                joined=tuple(n for n in listed if n not in mine),
                lost=tuple(sorted(mine - set(members))),
                left=left,
                evidence=dict.fromkeys(sorted(old - set(members)), "silence"),
            )
            self.views[name] = view
            self.give(name, "ccm", self._event(view), self.view_late_ms.get(name, 0))
        return view

    @staticmethod
    def _event(view: View) -> ccm.MembershipEvent:
        return ccm.MembershipEvent(event="NEW_MEMBERSHIP" if view.quorate else "INVALID", view=view)

    def lose(self, name: str, quorate: bool | None = None) -> None:
        """Power off a node, and send the others a view without it."""
        rest = [n for n in self.views if n != name]
        self.power_off(name)
        self.agree(*rest, quorate=quorate)

    # Neighbours ------------------------------------------------------------------------------------------------------

    def _local(self, node: Node, module: str, to: str, message: Message) -> None:
        if module == "te":
            self.at(0, lambda: self.step(node.name, "crmd", Received(Local("tengine"), message)))
        elif to == "tengine":
            self.at(0, lambda: self.step(node.name, "te", Received(Local("crmd"), message)))
        else:
            handler = {
                "cib": self._cib,
                "lrmd": self._lrmd,
                "rmd": self._rmd,
                "pengine": self._pengine,
                "heartbeat": self._heartbeat,
                "stonithd": self._stonithd,
                "attrd": self._attrd,
                "ccm": self._ccm,
            }[to]
            incarnation = node.incarnations
            self.at(0, lambda: handler(node, message) if node.incarnations == incarnation else None)

    def _heartbeat(self, node: Node, message: Message) -> None:
        assert isinstance(message, NothingRuns)
        active = node.history().active()
        assert not active, f"NothingRuns was sent with active resources: {active}"
        node.nothing_runs = True

    def _rmd(self, node: Node, message: Message) -> None:
        if isinstance(message, StartWorker):
            if message.worker == "tengine" and node.te is None:
                node.daemons["te"].spawn(build_te(), "te", seed=1)
            if message.worker not in self.mute:
                self.step(node.name, "crmd", Connected(Local(message.worker)))
        elif isinstance(message, StopWorker):
            if message.worker == "tengine":
                node.daemons["te"].kill()
            self.step(node.name, "crmd", Lost(Local(message.worker)))
        elif isinstance(message, GetWorkers):
            self.give(node.name, "rmd", Workers(workers=[]))
        else:
            assert isinstance(message, LeftCluster)
            node.left = True

    def _ccm(self, node: Node, message: Message) -> None:
        if isinstance(message, ccm.GetViewProof):
            view = self.views[node.name]
            self.give(node.name, "ccm", ccm.ViewProof(view=view.id, quorate=view.quorate, since=message.since))
            return
        if isinstance(message, ccm.ChangeNodes):
            self.changes.append(message)
            refused = self.refuse_nodes
            self.give(node.name, "ccm", ccm.NodesChanged(request_id=message.request_id, refused=refused), 5)
            return
        assert isinstance(message, ccm.ConfirmedDown)
        self.confirmed += message.nodes
        view = self.views.get(node.name)
        if view is not None and not view.quorate and len(self.names) == 2:
            self.views[node.name] = View(
                id=view.id,
                members=view.members,
                quorate=True,
                joined=view.joined,
                lost=view.lost,
                left=view.left,
                evidence=view.evidence,
            )
            self.give(node.name, "ccm", self._event(self.views[node.name]))

    def _pengine(self, node: Node, message: Message) -> None:
        assert isinstance(message, Schedule)
        if "pengine" in self.mute:
            return
        self.schedules.append(message.generation)
        assert self.never_rests or message.generation == node.generation, "the newest generation is scheduled"
        graph = self.decide(self.root)
        self.give(
            node.name,
            "pengine",
            Scheduled(
                request_id=message.request_id,
                generation=message.generation,
                graph=graph,
                recheck_at_s=self.recheck_at_s,
                error="the CIB is of a later release" if node.name in self.too_old else "",
                is_too_new=node.name in self.too_old,
            ),
            2,
        )

    def _stonithd(self, node: Node, message: Message) -> None:
        assert isinstance(message, FenceNode)
        self.fences.append(message.target)
        ok = self.fence_ok(message.target)
        delay_ms = self.fence_ms + message.delay_ms
        answer = Fenced(
            request_id=message.request_id,
            target=message.target,
            action=message.action,
            ok=ok,
            device="switch",
            reason="" if ok else "no answer",
            exec_ms=self.fence_ms,
        )
        if ok:
            self.at(delay_ms, lambda: self._cut_power(message.target))
        for other in self.names:
            if other == node.name or ok:
                self.give(other, "stonithd", answer, delay_ms)

    def _cut_power(self, target: str) -> None:
        """Power off the target. If it was a member, ccm notices the loss a little later."""
        was_member = target in self.views
        self.power_off(target)
        if was_member and self.views:
            rest = list(self.views)
            self.at(100, lambda: self.agree(*rest) if target not in self.views else None)

    def _attrd(self, node: Node, message: Message) -> None:
        if isinstance(message, attrd.ClearNode) or "attrd" in self.mute:
            return
        assert isinstance(message, attrd.UpdateAttribute | attrd.CountFailure | attrd.ClearFailures)
        if isinstance(message, attrd.UpdateAttribute) and message.name == FEATURE_SET_ATTRIBUTE:
            return  # it changes no decision, and nobody waits for it
        if message not in self.asked_of_attrd:
            self.asked_of_attrd.append(message)
            if isinstance(message, attrd.UpdateAttribute):
                self._set_attribute(message.node, message.name, message.value or "")
            elif isinstance(message, attrd.CountFailure):
                told = failure(message.resource_id, message.operation, message.interval_ms, message.at_s, message.fatal)
                for name, value in told.items():
                    self._set_attribute(message.node, name, value)
        self.give(node.name, "attrd", attrd.Updated(request_id=message.request_id), 1)

    def _set_attribute(self, node: str, name: str, value: str) -> None:
        self.attributes.append((name, value))
        state = self.root.find(f"status/node_state[@uname='{node}']")
        if state is None:
            state = etree.SubElement(self._section("status"), "node_state", {"id": node, "uname": node})
        holder = state.find("transient_attributes/instance_attributes")
        if holder is None:
            outer = etree.SubElement(state, "transient_attributes", {"id": node})
            holder = etree.SubElement(outer, "instance_attributes", {"id": f"status-{node}"})
        pair = holder.find(f"nvpair[@name='{name}']")
        if pair is None:
            pair = etree.SubElement(holder, "nvpair", {"id": f"s-{node}-{name}", "name": name})
        pair.set("value", str(int(pair.get("value", "0")) + 1) if value.endswith("++") else value)
        self._publish("attrd", f"/cib/status/node_state[@id='{node}']/transient_attributes[@id='x']")

    # The cib: one tree for all ---------------------------------------------------------------------------------------

    def _section(self, name: str) -> etree._Element:
        found = self.root.find(name)
        if found is None:
            found = self.root.find(f"configuration/{name}")
        assert found is not None
        return found

    def version(self) -> cib.Version:
        return cib.Version(0, int(self.root.get("epoch", "0")), int(self.root.get("num_updates", "0")))

    def _cib(self, node: Node, message: Message) -> None:
        name = node.name
        match message:
            case cib.Lead():
                view = self.views.get(name)
                if view is not None and view.id == message.view:
                    self.writer = (message.view, name)
                    self.give(name, "cib", cib.Leading(view=message.view, version=self.version()), 2)
            case cib.Follow():
                pass
            case cib.Subscribe():
                node.subscribed = True
                node.generation += 1
                self.give(
                    name,
                    "cib",
                    cib.Changed(
                        generation=node.generation,
                        version=self.version(),
                        digest="d",
                        whole=etree.tostring(self.root, encoding="unicode"),
                    ),
                )
            case cib.Query(scope=scope):
                found = self.root if not scope else self.root.find(scope)
                assert found is not None
                self.give(
                    name,
                    "cib",
                    cib.Answer(
                        request_id=message.request_id,
                        version=self.version(),
                        xml=etree.tostring(found, encoding="unicode"),
                    ),
                )
            case cib.Write():
                self._write(name, message)
            case _:
                raise AssertionError(f"unexpected {message!r}")

    def _write(self, name: str, message: cib.Write) -> None:
        if message.request_id not in self.done_writes:
            if self.writer != (message.view, name):
                self.give(
                    name,
                    "cib",
                    cib.Written(request_id=message.request_id, outcome="refused", rc=103, reason="not the writer"),
                )
                return
            self.done_writes[message.request_id] = self._apply(message)
        self.give(name, "cib", self.done_writes[message.request_id], 1)

    def _apply(self, message: cib.Write) -> cib.Written:
        if message.operation.startswith("delete"):
            found = self.root.xpath(message.xpath.replace("/cib/", "/cib/", 1))
            if not found:
                return cib.Written(request_id=message.request_id, outcome="refused", rc=105, reason="no such object")
            for element in found:
                element.getparent().remove(element)
            self._publish("crmd", message.xpath)
        elif message.xpath == "/cib":
            operand = etree.fromstring(message.xml)
            for key, value in operand.attrib.items():
                self.root.set(key, value)
            self._publish("crmd", "/cib")
        else:
            merge(self._section(message.scope), etree.fromstring(message.xml))
            path = "/cib/status" if message.scope == "status" else f"/cib/configuration/{message.scope}"
            self._publish("crmd", path)
        return cib.Written(request_id=message.request_id, outcome="committed", version=self.version())

    def _publish(self, origin: str, path: str) -> None:
        self.root.set("num_updates", str(int(self.root.get("num_updates", "0")) + 1))
        diff = f'<diff format="2"><change operation="modify" path="{path}"/></diff>'
        for node in self.nodes.values():
            node.generation += 1
            if node.subscribed and node.crmd is not None:
                self.give(
                    node.name,
                    "cib",
                    cib.Changed(
                        generation=node.generation, version=self.version(), digest="d", diff=diff, origin=origin
                    ),
                )

    def configure(self, xml: str) -> None:
        """An operator replaces the configuration."""
        old = self.root.find("configuration")
        assert old is not None
        new = etree.fromstring(f"<configuration>{xml}</configuration>")
        for section in ("crm_config", "nodes", "resources", "constraints"):
            if new.find(section) is None:
                kept = old.find(section)
                new.append(kept if kept is not None else etree.Element(section))
        self.root.replace(old, new)
        self._publish("cibadmin", "/cib/configuration/resources")

    # The lrmd --------------------------------------------------------------------------------------------------------

    def _lrmd(self, node: Node, message: Message) -> None:
        match message:
            case lrm.WithdrawBeginnings():
                pass  # nothing waits here
            case lrm.GetHistory():
                self.give(node.name, "lrmd", node.history())
            case lrm.GetAccount():
                self.give(node.name, "lrmd", node.account(message.serial))
            case lrm.RunOperation():
                self._run(node, message)
            case lrm.CancelOperation():
                node.lrm.get(message.resource_id, {}).pop((message.operation, message.interval_ms), None)
                self.give(node.name, "lrmd", lrm.Cancelled(**asdict(message)))
            case lrm.ForgetResource():
                node.lrm.pop(message.resource_id, None)
                self.give(
                    node.name, "lrmd", lrm.Forgotten(resource_id=message.resource_id, user_data=message.user_data)
                )
            case lrm.UnitPlan():
                pass  # these clusters have no units
            case lrm.GetMetadata():
                self.give(node.name, "lrmd", lrm.Metadata(request_id=message.request_id, rc=0, xml=METADATA))
            case _:
                raise AssertionError(f"unexpected {message!r}")

    def _run(self, node: Node, order: lrm.RunOperation) -> None:
        if order.user_data in node.by_key:
            self.give(node.name, "lrmd", node.by_key[order.user_data])
            return
        if order.user_data in node.running:
            return
        node.running[order.user_data] = order
        self.ran.append((node.name, f"{order.resource.id}_{order.operation}_{order.interval_ms}"))

        def end() -> None:
            if node.running.pop(order.user_data, None) is not None:
                self.result(node.name, order, self.outcome(node.name, order))

        self.at(self.agent_ms, end)

    def result(self, name: str, order: lrm.RunOperation, rc: int) -> None:
        node = self.nodes[name]
        node.calls += 1
        known = node.lrm.setdefault(order.resource.id, {})
        old = known.get((order.operation, order.interval_ms))
        result = lrm.OperationResult(
            resource=order.resource,
            operation=order.operation,
            interval_ms=order.interval_ms,
            call_id=old.call_id if old is not None and order.interval_ms else node.calls,
            rc=rc,
            status="done",
            parameters=order.parameters,
            meta=order.meta,
            user_data=order.user_data,
            last_rc_change_s=(self.now + self.wall_ms) // 1000,
        )
        node.by_key[order.user_data] = result
        if order.operation == "stop" and rc == 0:
            known.clear()
        elif order.interval_ms == 0:
            for key in [key for key in known if key[1] == 0]:
                del known[key]
        known[(order.operation, order.interval_ms)] = result
        self.give(name, "lrmd", result)

    # Inspection ------------------------------------------------------------------------------------------------------

    def dcs(self) -> list[str]:
        return [n for n, node in self.nodes.items() if node.crmd is not None and node.crmd.member.role.is_dc]

    def dc(self) -> str:
        found = self.dcs()
        assert len(found) == 1, found
        return found[0]

    def fsm(self, name: str) -> str:
        crmd = self.nodes[name].crmd
        return crmd.member.fsm.state if crmd is not None else ""

    def idle(self) -> bool:
        """Return True if there is one idle DC and all other nodes have joined it."""
        alive = [n for n, node in self.nodes.items() if node.crmd is not None and n in self.views]
        return (
            sum(self.fsm(n) == "S_IDLE" for n in alive) == 1
            and all(self.fsm(n) in ("S_IDLE", "S_NOT_DC") for n in alive)
            and not any(_is_run_due(self.nodes[n].crmd) for n in alive)
        )

    def settle(self, limit_ms: int = 600_000) -> int:
        return self.run_until(self.idle, limit_ms)

    def state(self, name: str) -> dict[str, str]:
        found = self.root.find(f"status/node_state[@uname='{name}']")
        return dict(found.attrib) if found is not None else {}

    def operations(self, name: str, resource: str) -> dict[str, dict[str, str]]:
        path = f"status/node_state[@uname='{name}']/lrm/lrm_resources/lrm_resource[@id='{resource}']/lrm_rsc_op"
        return {op.get("id", ""): dict(op.attrib) for op in self.root.iterfind(path)}

    def story(self) -> str:
        lines = sorted((line for node in self.nodes.values() for line in node.log), key=lambda s: int(s[:7]))
        return "\n".join(lines[-60:])


METADATA = (
    '<resource-agent name="Dummy"><parameters><parameter name="state"/><parameter name="fake" reloadable="1"/>'
    '<parameter name="passwd" private="1"/></parameters><actions><action name="start"/><action name="reload-agent"/>'
    "</actions></resource-agent>"
)


def merge(old: etree._Element, new: etree._Element) -> None:
    """Pacemaker's modify: attributes are set, children found by tag and id (or tag alone), missing ones added."""
    for key, value in new.attrib.items():
        old.set(str(key), str(value))
    for child in new:
        identity = child.get("id")
        match = next((c for c in old if c.tag == child.tag and (identity is None or c.get("id") == identity)), None)
        if match is None:
            old.append(child)
        else:
            merge(match, child)


def leave_cluster(world: World, name: str) -> None:
    world.give(name, "rmd", LeaveCluster())


def _is_run_due(crmd: Controller | None) -> bool:
    return crmd is not None and crmd.dc is not None and crmd.dc.triggers.demand is not Demand.NONE
