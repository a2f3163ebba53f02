# SPDX-License-Identifier: GPL-2.0-or-later
"""Assembles a simulated cluster from the production cores, built as their daemons build them, and the fake adapters."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import lru_cache

import ha.attrd.core.attrd
import ha.ccm.core.building
import ha.cib.core.machine
import ha.crm.core.building
import ha.lrm.core.building
import ha.pe.core.worker
import ha.remote.core.connectd
import ha.stonith.core.manager
import ha.te.core.engine
from ha.attrd.model import WatchInterfaces
from ha.ccm.msg import MembershipEvent, Synchronized, View
from ha.corosync.core.membership import building as membership
from ha.corosync.core.transport import machine as transport
from ha.corosync.model import settings as corosync_conf
from ha.crm.model import PROTOCOL_VERSION
from ha.heartbeat.core import building as heartbeat_core
from ha.heartbeat.model.api import ApiHangUp, ApiSend
from ha.heartbeat.model.authkeys import AuthKeys
from ha.heartbeat.model.authkeys import parse as parse_authkeys
from ha.heartbeat.model.ha_cf import HaCf
from ha.heartbeat.model.ha_cf_parser import parse
from ha.ipc.disks import ReadDiskFaults
from ha.lib.machine import Client, Effect, Event, Instant, Local, Machine, Members, Outbox, Received
from ha.lib.recording import Header, RecordingError
from ha.node_config import on_corosync
from ha.sim.adapters import cib, lrm, pe, register, stonith
from ha.sim.administrators import LIVE
from ha.sim.configuration import ConfigurationError
from ha.sim.corosync_guarantees import MembersHaveTheVotes, NoOutdatedQuorum
from ha.sim.guarantees import all_checkers
from ha.sim.network import PING_ADDRESS, ucast_lines
from ha.sim.plan import REPLICA, TICKET, TICKETED, Plan
from ha.sim.process import Process
from ha.sim.remote import adapter as channels
from ha.sim.rings import service as corosync
from ha.sim.worker_files import recorded_faults
from ha.sim.workers import Setup, WorkerKind, Wrap
from ha.sim.world import Service, Stack, World

OLDER_FEATURE_SET = "3.1.0"
KEYS = f"auth 1\n1 aes-256-gcm {bytes(range(32)).hex()}\n"
"""An authkeys file of the kind that `ha keys generate` writes."""

MEDIA = ("bcast eth0", "bcast eth1")
"""Two redundant media, as the manual recommends."""

CLUSTER_LAYERS = ("heartbeat", "corosync", "rings")
"""The values of the option `ground`. "rings" is an older name for corosync."""

SYNC_TIMEOUT_MS = 8_000
"""The simulated quorum device's `sync_timeout`."""

DIRECTIVES = ("keepalive", "deadtime", "warntime", "detector", "autojoin")
"""The options that are lines of ha.cf."""

HEARTBEAT_OPTIONS = ("tie_breaker", "listed")
"""The options that a cluster on corosync refuses."""

TIE_BREAKERS = {
    "": (),
    "register": (f"tie_breaker http {register.URL}",),
    "ping": (f"ping {PING_ADDRESS}", f"tie_breaker ping {PING_ADDRESS}"),
}


@lru_cache(maxsize=16)
def ha_cf(nodes: tuple[str, ...], profile: str, media: int, tie_breaker: str = "", *more: str) -> HaCf:
    lines = [f"node {' '.join(nodes)}", *MEDIA[:media], f"profile {profile}", "crm respawn", *TIE_BREAKERS[tie_breaker]]
    lines += more
    return parse("\n".join(lines) + "\n", "ha.cf")


@lru_cache(maxsize=1)
def keys() -> AuthKeys:
    return parse_authkeys(KEYS, "authkeys")


def settings(setup: Setup) -> HaCf:
    """Return the ha.cf of one node, built from the simulation's options.

    * `profile` and DIRECTIVES: as in ha.cf.
    * `media`: 1 or 2. They are bcast, unless `medium` is ucast.
    * `tie_breaker`: register or ping.
    * `listed`: how many of the nodes ha.cf names. The other nodes have the same file with `autojoin any`.
    * `weights`: votes, such as `n1:3,n2:0`.
    """
    if is_on_corosync(setup.options):
        return on_corosync(_ha_cf_of(setup.nodes, setup.options), corosync_settings(setup.nodes, setup.options))
    listed = setup.nodes[: int(setup.options.get("listed", len(setup.nodes)))]
    options = setup.options if setup.node in listed else {**setup.options, "autojoin": "any"}
    if options.get("medium") == "ucast":
        lines = ucast_lines(listed, setup.node, int(options.get("media", "1")))
        return _ha_cf_of(listed, {**options, "media": "0"}, *lines)
    return _ha_cf_of(listed, options)


def _ha_cf_of(nodes: tuple[str, ...], options: dict[str, str], *more: str) -> HaCf:
    return ha_cf(
        nodes, options.get("profile", "default"), int(options.get("media", "1")), options.get("tie_breaker", ""),
        *(f"{name} {options[name]}" for name in DIRECTIVES if name in options),
        *(f"node_weight {weight.replace(':', ' ')}" for weight in options.get("weights", "").split(",") if weight),
        *more,
    )  # fmt: skip


def is_on_corosync(options: dict[str, str]) -> bool:
    return options.get("ground", CLUSTER_LAYERS[0]) != CLUSTER_LAYERS[0]


def corosync_settings(nodes: tuple[str, ...], options: dict[str, str]) -> corosync_conf.Settings:
    """Return corosync's settings, with token + consensus equal to the deadtime that the options give heartbeat.

    `qdevice=yes` adds a quorum device. Without one, two nodes with one vote each have `two_node`, as pcs sets it.
    """
    config = _ha_cf_of(nodes, options)
    listed = tuple(corosync_conf.Node(name, at, config.weights.get(name, 1)) for at, name in enumerate(nodes, start=1))
    device = corosync_conf.Device(sync_timeout_ms=SYNC_TIMEOUT_MS) if options.get("qdevice") == "yes" else None
    token_ms = config.deadtime_ms * 5 // 11  # consensus is 1.2 tokens
    return corosync_conf.Settings(
        cluster="sim", nodes=listed, token_ms=token_ms, consensus_ms=config.deadtime_ms - token_ms,
        two_node=device is None and [node.votes for node in listed] == [1, 1], device=device,
    )  # fmt: skip


def _heartbeat(setup: Setup) -> Machine:
    if is_on_corosync(setup.options):
        return transport.build(node=setup.node, boot_id=setup.boot_id)
    return heartbeat_core.build(node=setup.node, ha_cf=settings(setup), keys=keys(), boot_id=setup.boot_id)


def _ccm(setup: Setup) -> Machine:
    if is_on_corosync(setup.options):
        return membership.build(node=setup.node, boot_id=setup.boot_id)
    times = settings(setup)
    return ha.ccm.core.building.build(
        node=setup.node, nodes=times.nodes, keepalive_ms=times.keepalive_ms, deadtime_ms=times.deadtime_ms,
        initdead_ms=times.initdead_ms, tie_breaker=times.tie_breaker, tie_breaker_wait_ms=times.tie_breaker_wait_ms,
        autojoin=times.autojoin != "none", weights=times.weights,
    )  # fmt: skip


def _stonithd(setup: Setup) -> Machine:
    return ha.stonith.core.manager.build(node=setup.node, has_tie_breaker=settings(setup).has_tie_breaker)


def _crmd(setup: Setup) -> Machine:
    times = settings(setup)
    return ha.crm.core.building.build(
        node=setup.node, nodes=times.nodes, deadtime_ms=times.deadtime_ms, initdead_ms=times.initdead_ms,
        feature_set=OLDER_FEATURE_SET if setup.options.get("older") == setup.node else PROTOCOL_VERSION,
        has_tie_breaker=times.has_tie_breaker, tie_breaker_wait_ms=times.tie_breaker_wait_ms,
        has_ping_tie_breaker=setup.options.get("tie_breaker") == "ping",
        least_deadtime_ms=times.times.least_deadtime_ms,
    )  # fmt: skip


class Listener:
    """Replaces all modules above ccm when only the cluster layer is simulated.

    It reports every view as synchronized at once, and multicasts the messages that clients send to it.
    """

    def __init__(self) -> None:
        self._outbox = Outbox()

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        match event:
            case Received(Local("ccm"), MembershipEvent(view=View(id=view))):
                self._outbox.send(Local("ccm"), Synchronized(view=view))
            case Received(Client(), message):
                self._outbox.send(Members("attrd"), message)
        return self._outbox.take()


CLASSIC_API: dict[type, Service] = dict.fromkeys(
    (ApiSend, ApiHangUp), lambda world, process, operation, request: process.finish(operation, None)
)
"""Fake adapters for Heartbeat's classic client socket, which has no clients in the simulator."""


def _read_disk_faults(world: World, process: Process, operation: str, request: object) -> None:
    process.finish(operation, tuple(recorded_faults(process.host).values()))


def _watch_interfaces(world: World, process: Process, operation: str, request: object) -> None:
    """A simulated host has no interface, so only the first request ends."""
    if request == WatchInterfaces(None):
        process.finish(operation, ())


def production(options: dict[str, str]) -> Stack:
    """Return the stack of production workers, with the hang deadlines that their daemons set.

    Besides the options of `settings`, `older` names a node that runs an older release, and `layers=ground` omits all
    workers above ccm.
    """
    shortest_ms = _ha_cf_of(("n1",), {**options, "weights": ""}).times.shortest_ms
    layer = (
        WorkerKind("heartbeat", _heartbeat, deadline_ms=shortest_ms // 3),
        WorkerKind("ccm", _ccm),
    )
    if options.get("layers") == "ground":
        return Stack((*layer, WorkerKind("attrd", lambda setup: Listener())), register.SERVICES)
    above = (
        WorkerKind("cib", lambda setup: ha.cib.core.machine.build(node=setup.node)),
        WorkerKind("stonithd", _stonithd),
        WorkerKind("lrmd", lambda setup: ha.lrm.core.building.build(node=setup.node)),
        WorkerKind("attrd", lambda setup: ha.attrd.core.attrd.build(node=setup.node, boot_id=setup.boot_id)),
        WorkerKind("crmd", _crmd),
        WorkerKind("pengine", lambda setup: ha.pe.core.worker.build(), on_demand=True),
        WorkerKind("tengine", lambda setup: ha.te.core.engine.build(), on_demand=True),
        WorkerKind("connectd", lambda setup: ha.remote.core.connectd.build(node=setup.node), on_demand=True),
    )
    host: dict[type, Service] = {ReadDiskFaults: _read_disk_faults, WatchInterfaces: _watch_interfaces}
    adapters = (CLASSIC_API, host, *(adapter.SERVICES for adapter in (cib, lrm, stonith, pe, register, channels)))
    return Stack((*layer, *above), {kind: serve for services in adapters for kind, serve in services.items()})


def make_world(names: list[str], options: dict[str, str], seed: int, wrap: Wrap | None = None) -> World:
    """Build a world with the production stack and all checkers of guarantees.

    The option `ground` selects one of CLUSTER_LAYERS. Raises ConfigurationError if it is unknown, or does not support
    another of the options.
    """
    world = World(production(options), names, seed=seed, options=options, wrap=wrap)
    layer = options.get("ground", CLUSTER_LAYERS[0])
    if layer not in CLUSTER_LAYERS:
        raise ConfigurationError(f"unknown cluster layer {layer}: expected one of {', '.join(CLUSTER_LAYERS)}")
    if is_on_corosync(options):
        if lacking := [name for name in HEARTBEAT_OPTIONS if options.get(name)]:
            raise ConfigurationError(f"the cluster layer corosync does not support {lacking[0]}")
        conf = corosync_settings(tuple(names), options)
        corosync.install(world, conf, MEDIA[: int(options.get("media", "1"))])
        world.watch(MembersHaveTheVotes(conf), NoOutdatedQuorum(world.agenda, conf))
    elif options.get("qdevice"):
        raise ConfigurationError("the cluster layer heartbeat does not support qdevice")
    world.watch(*all_checkers(world))
    return world


def make_world_on(layer: str, names: list[str], options: dict[str, str], seed: int) -> World:
    """Build a world on this cluster layer, whichever the options name."""
    return make_world(names, {**options, "ground": layer}, seed)


def swarm_configuration(plan: Plan) -> list[str]:
    """Return the resources and constraints of a swarm run, in crm shell syntax.

    With watchdogs, stop timeouts are by default so short that the takeover grace ends before the watchdog timeout. The
    run then tests the wait for the watchdog.
    """
    stop_s = plan.stop_timeout_s or (2 if plan.watchdog_ms else 0)
    stop = f" op stop timeout={stop_s}s" if stop_s else ""
    meta = " meta detect-power-off=true" if plan.detects_power_off else ""
    fencing = [f"primitive fence stonith:{plan.device}{meta} {plan.monitor(60)}"] if plan.fencing else []
    return [
        f"property stonith-enabled={'true' if plan.fencing or (plan.watchdog_ms and plan.watchdogs_fence) else 'false'}"
        + (" stonith-watchdog-timeout=-1" if plan.watchdog_ms else ""),
        *fencing,
        f"primitive web ocf:heartbeat:Dummy {plan.monitor(10)}{stop}",
        f"primitive ip ocf:heartbeat:Dummy {plan.monitor(5)}{stop}",
        f"primitive fs ocf:heartbeat:Dummy {plan.monitor(20)}{stop}",
        f"primitive db ocf:heartbeat:Dummy meta migration-threshold=3 {plan.monitor(15)}{stop}",
        "group site ip fs" if plan.chained else "group site ip",
        "colocation apart -inf: db web",
        *(["order after site web"] * plan.chained),
        *([f"primitive {LIVE} ocf:heartbeat:Dummy meta allow-migrate=true {plan.monitor(10)}"] * plan.migrations),
        *(_replicated(plan, stop) if plan.promotions else ()),
        *(_with_ticket(plan, stop) if plan.has_ticket else ()),
    ]


def _with_ticket(plan: Plan, stop: str) -> list[str]:
    return [
        f"primitive {TICKETED} ocf:heartbeat:Dummy {plan.monitor(10)}{stop}",
        f"rsc_ticket needs-ticket {TICKET}: {TICKETED} loss-policy=stop",
    ]


def _replicated(plan: Plan, stop: str) -> list[str]:
    """Return a promotable clone that prefers the lowest-numbered node for promotion, so that the role fails back."""
    monitors = f"{plan.monitor(10)} role=Promoted {plan.monitor(11)} role=Unpromoted"
    numbers = range(1, plan.nodes + plan.newcomers + 1)
    return [
        f"primitive {REPLICA} ocf:pacemaker:Stateful {monitors} op notify timeout=2s op demote timeout=2s{stop}",
        f"clone replicas {REPLICA} meta promotable=true notify=true",
        *(f"location lead-n{number} replicas role=Promoted {100 - 10 * number}: n{number}" for number in numbers),
    ]


BUILDERS: dict[str, Callable[..., Machine]] = {
    "heartbeat": heartbeat_core.build,
    "ccm": ha.ccm.core.building.build,
    "cib": ha.cib.core.machine.build,
    "stonithd": ha.stonith.core.manager.build,
    "lrmd": ha.lrm.core.building.build,
    "attrd": ha.attrd.core.attrd.build,
    "crmd": ha.crm.core.building.build,
    "pengine": ha.pe.core.worker.build,
    "tengine": ha.te.core.engine.build,
    "connectd": ha.remote.core.connectd.build,
}

COROSYNC_BUILDERS: dict[str, Callable[..., Machine]] = {"heartbeat": transport.build, "ccm": membership.build}
"""These workers have the same names on both cluster layers. Their recorded settings tell them apart."""


def build_recorded(header: Header) -> Machine:
    """Build the core of a recorded worker from the settings in the recording's header. Raises RecordingError."""
    builder = COROSYNC_BUILDERS.get(header.worker)
    if builder is None or not {"boot_id"} <= set(header.settings) <= set(inspect.signature(builder).parameters):
        builder = BUILDERS.get(header.worker)
    if builder is None:
        raise RecordingError(f"no core of {header.worker!r} is known here; there are {', '.join(BUILDERS)}")
    wanted = inspect.signature(builder).parameters
    settings = header.settings or ({"node": header.node} if "node" in wanted else {})
    missing = [name for name, p in wanted.items() if p.default is p.empty and name not in settings]
    if missing or not set(settings) <= set(wanted):
        raise RecordingError(f"{header.worker} was recorded with settings {sorted(settings)}, it needs {list(wanted)}")
    return builder(**settings)
