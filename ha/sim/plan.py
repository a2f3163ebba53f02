# SPDX-License-Identifier: GPL-2.0-or-later
"""Derives from a seed which cluster and which faults the swarm runs. See also `ha.sim.seed_ranges`."""

from __future__ import annotations

from random import Random
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.model.patience import patience_ms
from ha.heartbeat.model.ha_cf import PROFILES
from ha.sim import (
    closed_ports,
    corosync_faults,
    disk_faults,
    fencing_faults,
    path_faults,
    power_status,
    targeted_faults,
    worker_faults,
)
from ha.sim import seed_ranges as ranges
from ha.sim.administrators import ADMINISTRATORS, RESTARTS, WITH_FENCING, fail_during_migration
from ha.sim.faults import (
    EVERYTHING,
    HARMLESS,
    NODE_CHANGES,
    OPERATORS,
    SELF_FENCING,
    TIE_BREAKERS,
    WORKERS,
    FaultInjector,
    break_agent,
    break_stop,
)
from ha.sim.pairs.setup import Pair, draw_pair, draw_pair_with_arbiter
from ha.sim.remote import faults as remote_faults

MAX_NODES = 5
FAST_SHARE = 0.15
"""The fraction of small clusters that use the fast profile, which sends eight times as many packets."""

OLDER_SHARE = 0.2
"""The fraction of clusters that are in the middle of a rolling upgrade."""

TIE_BREAKER_CHOICES = ("register", "register", "ping")
TIE_BREAKER_SEEDS = (0, 3, 6)
"""A cluster with an even number of nodes has a tie-breaker if its seed modulo 7 is one of these."""

WATCHDOG_MS = 10_000
WATCHDOG_SEEDS = 1
"""A cluster without fence devices has watchdogs if its seed modulo 3 is this."""

ADAPTIVE_SEEDS = (1, 5)
"""A cluster uses the adaptive failure detector if its seed modulo 11 is one of these."""

CHANGING_SEEDS = 6
"""Nodes are added and deleted if the seed modulo 13 is this."""

NEWCOMERS = 2
"""How many nodes wait to be added, in runs that change the node list."""

REPLICA = "replica"

GENTLE_SHARE = 0.15

UCAST_ADAPTIVE_SHARE = 0.8

ROUNDS = 3
STICKY = "rsc_defaults resource-stickiness=1000"
"""Without stickiness the scheduler may rebalance at any time, so that every restart would have a cause."""

PARTIAL_PROFILES = {1: "disks", 7: "held-up", 15: "held-up"}
"""By the seed modulo 16, the profiles that replace the drawn one."""
PARTIAL_WATCHDOG_MS = 15_000
"""Twice this time is a sufficient stonith-watchdog-timeout for every deadtime and tie-breaker of these runs."""

TICKET, TICKETED = "main", "app"
"""A ticket, and the resource that needs it."""

MIN_FAULTS, MAX_FAULTS = 5, 18


class Plan(Struct, frozen=True):
    """The cluster and the kinds of faults of one swarm run. It depends only on the seed, never on the cores."""

    nodes: int
    fencing: bool
    profile: str
    faults: int
    drift_ppm: tuple[int, ...]
    media: int = 1
    times: Literal["default", "fast", "vm"] = "default"
    older: int = 0
    """The number of a node that still runs an older release, or 0."""
    tie_breaker: str = ""
    """"register", "ping", or "" for none."""

    watchdog_ms: int = 0
    """The timeout of each node's watchdog, or 0 for none. Only clusters without fence devices have watchdogs."""

    watchdogs_fence: bool = False
    """With watchdogs, stonith-enabled is true: recovery waits for stonithd instead of the takeover grace."""

    detector: str = "fixed"

    newcomers: int = 0
    """The number of further nodes that ha.cf does not name. If it is 0, no node is added or deleted."""

    autojoin: str = "none"

    operators: bool = False
    """Node attributes, constraints and cluster options are changed during the faults."""

    administrators: bool = False
    """Resources are also reconfigured during the faults."""

    migrations: bool = False
    """One resource migrates live repeatedly."""

    disaster: bool = False
    """Half of the nodes or more are lost at once, until all faults are healed."""

    restarts: bool = False
    """The cluster software is restarted without a reboot, and nodes are lost during probes."""

    promotions: bool = False

    targeted_faults: bool = False

    gives_up: bool = False
    """rmd stops restarting some workers."""

    permanent_loss: bool = False
    """One node is lost permanently, and the others must converge without it."""

    long_partition: bool = False
    """A minority keeps running in a partition until the majority has recovered what it may."""

    unconfirmed: bool = False
    """That minority includes the DC, with configuration changes that were never acknowledged."""

    blocking: bool = False
    """That minority has a failure with on-fail=block, which the majority may not know of."""

    chained: bool = True
    """Three resources must stop in sequence. That lengthens the takeover grace, which then has slack on most nodes."""

    ucast: bool = False

    variations: tuple[str, ...] = ()
    """Lines that are merged into the configuration."""

    layer: str = "heartbeat"

    qdevice: bool = False
    """On corosync: the cluster has a quorum device."""

    remotes: int = 0
    """The number of remote nodes, not counting the guest."""

    reconnects: bool = False
    """Their connection resources have a reconnect_interval."""

    has_guest: bool = False

    migrates_guest: bool = False

    rounds: int = 0

    detects_power_off: bool = False

    fails_partly: bool = False

    deadtime_s: int = 0
    """If set, it replaces the deadtime of `times`."""

    device: str = "fence_switch"
    """The agent of the fence device, and the words that it needs."""

    has_ticket: bool = False

    pair: Pair | None = None

    has_planned_stops: bool = False

    stop_timeout_s: int = 0
    """If set, it is the timeout of every stop."""

    def monitor(self, interval_s: int) -> str:
        """Return the words that configure a monitor. Intervals are short in runs that often wait for monitors."""
        return f"op monitor interval={1 + interval_s % 2 if self.rounds or self.pair else interval_s}s"

    @property
    def deadtime_ms(self) -> int:
        return self.deadtime_s * 1_000 or PROFILES[self.times].deadtime_ms

    @property
    def initdead_ms(self) -> int:
        return PROFILES[self.times].initdead_ms

    @property
    def detection_ms(self) -> int:
        """How much longer than usual the cluster may need to notice a fault."""
        if self.fails_partly:
            return patience_ms(self.deadtime_ms)
        return self.deadtime_ms if self.times == "vm" else 0

    @property
    def injectors(self) -> tuple[FaultInjector, ...]:
        if self.remotes:
            return self._with_remote_nodes() + self._of_corosync()
        more = RESTARTS * 3 * self.restarts + self._with_closed_ports() * self.ucast
        return self._of_its_kind() + more + self._of_corosync()

    @property
    def partitioner(self) -> FaultInjector:
        if self.blocking:
            return targeted_faults.partition_during_blocking_failure
        return targeted_faults.partition_dc_during_change if self.unconfirmed else targeted_faults.begin_long_partition

    def _of_corosync(self) -> tuple[FaultInjector, ...]:
        if self.layer == "heartbeat" or self.profile == "workers":
            return ()
        return corosync_faults.DAEMONS * 2 + (corosync_faults.QDEVICE + TIE_BREAKERS["register"]) * self.qdevice

    def _with_remote_nodes(self) -> tuple[FaultInjector, ...]:
        if self.profile == "workers":
            return remote_faults.UNNOTICED
        if self.fencing:
            return EVERYTHING + remote_faults.EVERYTHING * 2
        return HARMLESS + remote_faults.WITHOUT_FENCING * 2

    def _with_closed_ports(self) -> tuple[FaultInjector, ...]:
        if self.profile == "workers":
            return closed_ports.UNNOTICED
        return (closed_ports.HARMLESS + closed_ports.WITH_FENCING * self.fencing) * 3

    def _with_partial_failures(self) -> tuple[FaultInjector, ...]:
        base = EVERYTHING if self.fencing else SELF_FENCING if self.watchdog_ms else HARMLESS
        workers = worker_faults.WITH_FENCING if self.fencing or self.watchdog_ms else worker_faults.WITHOUT_FENCING
        partial = (
            *disk_faults.FAILING_DISKS, *disk_faults.LOST_DISKS, *path_faults.LONG_PACKETS * 2, *workers * 3,
            *(fencing_faults.WITH_DEVICES if self.fencing else (fencing_faults.boot_quickly,)),
        )  # fmt: skip
        planned = (
            OPERATORS * self.operators + ADMINISTRATORS * self.administrators + NODE_CHANGES * bool(self.newcomers)
        )
        return base + TIE_BREAKERS[self.tie_breaker] + partial * 2 + planned * 2

    def _of_a_pair(self, pair: Pair) -> tuple[FaultInjector, ...]:
        """Only with a power switch does the cluster check that a fenced machine is silent."""
        unchecked = () if pair.has_only_power else (fencing_faults.suspend_until_fenced,)
        losses = (fencing_faults.lose_node_and_device,) * 20 * self.fencing
        return tuple(each for each in self._with_partial_failures() if each not in unchecked) + losses

    def _of_its_kind(self) -> tuple[FaultInjector, ...]:
        if self.pair:
            return self._of_a_pair(self.pair)
        if self.fails_partly:
            return self._with_partial_failures()
        if self.detects_power_off:
            return power_status.UNNOTICED if self.profile == "pauses" else power_status.EVERYTHING
        base = EVERYTHING + WITH_FENCING if self.fencing else SELF_FENCING if self.watchdog_ms else HARMLESS
        if self.targeted_faults:
            given_up = (targeted_faults.give_worker_up,) * 10 * self.gives_up
            return base + OPERATORS + ADMINISTRATORS + RESTARTS + TIE_BREAKERS[self.tie_breaker] + given_up
        if self.administrators:
            return base + OPERATORS + ADMINISTRATORS * 2 + (fail_during_migration,) * 10 * self.migrations
        if self.operators:
            return (EVERYTHING if self.fencing else HARMLESS) + OPERATORS * 2
        if self.newcomers:
            return (EVERYTHING if self.fencing else HARMLESS) + NODE_CHANGES
        if self.profile == "workers":
            return WORKERS
        if self.watchdog_ms:
            more = (break_agent, break_stop) if self.watchdogs_fence else ()
            return SELF_FENCING + more + TIE_BREAKERS[self.tie_breaker]
        return (EVERYTHING if self.fencing else HARMLESS) + TIE_BREAKERS[self.tie_breaker]

    @property
    def options(self) -> dict[str, str]:
        """The options for `ha.sim.stack.make_world`."""
        return {
            "media": str(self.media), "profile": self.times, "older": f"n{self.older}",
            "tie_breaker": self.tie_breaker, "detector": self.detector, "ground": self.layer,
            **({"qdevice": "yes"} if self.qdevice else {}),
            **({"watchdog": str(self.watchdog_ms)} if self.watchdog_ms else {}),
            **({"deadtime": str(self.deadtime_s)} if self.deadtime_s else {}),
            **({"medium": "ucast"} if self.ucast else {}),
            **({"disks": "lazy"} if self.long_partition else {}),
            **({"listed": str(self.nodes), "autojoin": self.autojoin} if self.newcomers else {}),
        }  # fmt: skip


def plan(seed: int, layer: str = "heartbeat") -> Plan:
    """Return the plan of this seed. On corosync it lacks heartbeat's features, and a qdevice is the tie-breaker."""
    drawn = _drawn(seed)
    if layer == drawn.layer:
        return drawn
    return replace(
        drawn, layer=layer, qdevice=bool(drawn.tie_breaker), tie_breaker="", newcomers=0, disaster=False,
        # Self-fencing is refused unless twice the watchdog timeout also covers the wait for the quorum device.
        watchdog_ms=drawn.watchdog_ms * (2 if drawn.tie_breaker else 1),
        detector="fixed", ucast=False,
    )  # fmt: skip


def _drawn(seed: int) -> Plan:
    chance = Random(f"{seed}/plan")
    if seed >= ranges.FAILING_STOP_SEEDS:
        return _with_failing_stops(chance)
    if seed >= ranges.PLANNED_ACTION_SEEDS:
        return _with_planned_actions(chance)
    if seed >= ranges.MIXED_SEEDS:
        return _with_mixed_faults(chance)
    if seed >= ranges.PLANNED_STOP_SEEDS:
        return _with_planned_stops(chance)
    if seed >= ranges.ARBITER_SEEDS:
        return _with_repaired_node(chance)
    if seed >= ranges.PAIR_SEEDS:
        return _of_two_nodes(chance)
    if seed >= ranges.PARTIAL_SEEDS:
        drawn = _with_partial_failures(chance)
        return replace(drawn, profile=PARTIAL_PROFILES.get(seed % 16, drawn.profile))
    if seed >= ranges.POWER_OFF_SEEDS:
        return _with_power_off_detection(chance)
    if seed >= ranges.ROUND_SEEDS:
        return _with_rounds(chance)
    if seed >= ranges.REMOTE_SEEDS:
        return _with_remote_nodes(chance)
    if seed >= ranges.BLOCKING_SEEDS:
        return _with_blocking_failure(chance)
    if seed >= ranges.UNCONFIRMED_SEEDS:
        return replace(_with_long_partition(chance), unconfirmed=True)
    if seed >= ranges.UCAST_SEEDS:
        detector = "adaptive" if chance.random() < UCAST_ADAPTIVE_SHARE else "fixed"
        return replace(plan(seed % ranges.OPERATOR_SEEDS), ucast=True, detector=detector, newcomers=0, autojoin="none")
    if seed >= ranges.RAPID_CHANGE_SEEDS:
        return _with_rapid_changes(chance)
    if seed >= ranges.LONG_PARTITION_SEEDS:
        return _with_long_partition(chance)
    if seed >= ranges.TARGETED_SEEDS:
        return replace(_with_targeted_faults(chance), gives_up=seed >= ranges.GIVING_UP_SEEDS)
    nodes = chance.choice((2, 3, 3, 3, 4, MAX_NODES))
    fencing = chance.random() < 0.7
    operators = ranges.OPERATOR_SEEDS <= seed < ranges.DISASTER_SEEDS
    disaster = ranges.DISASTER_SEEDS <= seed < ranges.RESTART_SEEDS
    restarts = seed >= ranges.RESTART_SEEDS
    changing = seed % 13 == CHANGING_SEEDS and not operators and not disaster
    is_reconfigured = ranges.RECONFIGURED_SEEDS <= seed < ranges.RESTART_SEEDS
    return Plan(
        nodes=nodes,
        newcomers=NEWCOMERS if changing else 0,
        autojoin="other" if changing and seed // 13 % 3 == 0 else "none",
        fencing=fencing,
        operators=operators,
        administrators=operators and seed >= ranges.RECONFIGURED_SEEDS,
        migrations=operators and seed >= ranges.MIGRATING_SEEDS,
        disaster=disaster,
        restarts=restarts,
        promotions=seed >= ranges.PROMOTING_SEEDS,
        watchdog_ms=(
            WATCHDOG_MS
            if not fencing and nodes > 2 and seed % 3 == WATCHDOG_SEEDS and not changing and not operators
            else 0
        ),
        watchdogs_fence=seed // 3 % 2 == 0,
        profile="workers" if chance.random() < 0.2 and seed < ranges.DISASTER_SEEDS else "all",
        faults=chance.randrange(MIN_FAULTS, MAX_FAULTS + 1) * (2 if is_reconfigured else 1),
        drift_ppm=tuple(chance.choice((0, 0, chance.randrange(-200, 200))) for _ in range(nodes)),
        media=chance.choice((1, 1, 2)),
        times="fast" if chance.random() < FAST_SHARE and nodes <= 3 else "default",
        older=chance.randrange(1, nodes + 1) if chance.random() < OLDER_SHARE else 0,
        tie_breaker=chance.choice(TIE_BREAKER_CHOICES) if nodes % 2 == 0 and seed % 7 in TIE_BREAKER_SEEDS else "",
        detector="adaptive" if seed % 11 in ADAPTIVE_SEEDS else "fixed",
    )


def _with_failing_stops(chance: Random) -> Plan:
    nodes = chance.choice((2, 2, 3, 3, 3, 4))
    return Plan(
        nodes=nodes,
        fencing=True,
        profile="failing stops",
        faults=chance.randrange(2, 4),
        drift_ppm=(0,) * nodes,
        promotions=chance.random() < 0.25,
        chained=chance.random() < 0.5,
        variations=(STICKY,) * (chance.random() < 0.5),
    )


def _with_planned_actions(chance: Random) -> Plan:
    nodes, means = chance.choice((2, 2, 2, 2, 3, 3, 3, 3, 4)), chance.choice(("device", *["watchdog", "both"] * 2))
    has_tie_breaker = (nodes == 2 and means == "watchdog") or (nodes % 2 == 0 and chance.random() < 0.25)
    return Plan(
        nodes=nodes,
        fencing=means != "watchdog",
        fails_partly=True,
        profile="planned",
        faults=2,
        drift_ppm=tuple(chance.choice((0, chance.randrange(-200, 200))) for _ in range(nodes)),
        older=chance.randrange(1, nodes + 1) if chance.random() < OLDER_SHARE else 0,
        tie_breaker="register" * has_tie_breaker,
        watchdog_ms=0 if means == "device" else PARTIAL_WATCHDOG_MS if has_tie_breaker else WATCHDOG_MS,
        watchdogs_fence=True,
        newcomers=int(nodes < 4 and chance.random() < 0.2),
        promotions=chance.random() < 0.25,
        chained=chance.random() < 0.5,
        stop_timeout_s=60,
        variations=(STICKY,) * (chance.random() < 0.7),
    )


def _with_mixed_faults(chance: Random) -> Plan:
    """Add operators to a plan with overlapping partial failures. Random deletions could leave watchdogs no quorum."""
    draw = chance.choice((_with_partial_failures, _of_two_nodes))
    while (drawn := draw(chance)).profile != "all":
        pass
    may_change_nodes = drawn.pair is None and not drawn.watchdog_ms and drawn.nodes < 4
    return replace(
        drawn,
        faults=chance.randrange(4, 12),
        operators=True,
        administrators=chance.random() < 0.6,
        restarts=chance.random() < 0.6,
        newcomers=int(may_change_nodes and chance.random() < 0.6),
        older=chance.randrange(1, drawn.nodes + 1) if chance.random() < 2 * OLDER_SHARE else 0,
    )


def _with_repaired_node(chance: Random) -> Plan:
    pair = draw_pair_with_arbiter(chance)
    detects_power_off = pair.has_only_power and not pair.levels and chance.random() < 0.3
    return Plan(
        nodes=2,
        pair=pair,
        fencing=bool(pair.device),
        device=pair.device,
        fails_partly=True,
        profile="repaired",
        faults=1,
        drift_ppm=tuple(chance.choice((0, chance.randrange(-200, 200))) for _ in range(2)),
        deadtime_s=6 if detects_power_off else chance.choice((1, 3)),
        detects_power_off=detects_power_off,
        watchdog_ms=PARTIAL_WATCHDOG_MS * pair.has_watchdogs,
        watchdogs_fence=True,
        tie_breaker=chance.choice(("register", "register", "ping")),
        promotions=chance.random() < 0.5,
        variations=(STICKY, *pair.lines),
    )


def _of_two_nodes(chance: Random) -> Plan:
    pair, promotions = draw_pair(chance), chance.random() < 0.5
    profile = chance.choice(("all", "outages", "outages"))
    is_short = profile == "all" or pair.has_watchdogs or pair.has_tie_breaker
    deadtime_s = chance.choice((1, 3) if is_short else (1, 3, 6, 15, 15, 30))
    follows = targeted_faults.ON_THE_PROMOTED * (promotions and chance.random() < 0.5)
    return Plan(
        nodes=2,
        pair=pair,
        fencing=bool(pair.device),
        device=pair.device,
        fails_partly=True,
        profile=profile,
        faults=chance.randrange(2, 6) if profile == "all" else 2,
        drift_ppm=tuple(chance.choice((0, chance.randrange(-200, 200))) for _ in range(2)),
        times="vm" if deadtime_s >= 15 else "default",
        deadtime_s=deadtime_s,
        detects_power_off=pair.has_only_power and not pair.levels and deadtime_s > 3 and chance.random() < 0.3,
        watchdog_ms=PARTIAL_WATCHDOG_MS * pair.has_watchdogs,
        watchdogs_fence=True,
        tie_breaker="register" * pair.has_tie_breaker,
        promotions=promotions,
        chained=chance.random() < 0.6,
        has_ticket=chance.random() < 0.3,
        variations=(STICKY, *pair.lines, *follows),
    )


def _with_planned_stops(chance: Random) -> Plan:
    nodes = chance.choice((2, 3, 3, 3, 3, 4, MAX_NODES))
    profile = chance.choice(("maintenance", "maintenance", "cleared"))
    has_watchdogs = profile == "maintenance" or chance.random() < 0.3
    return Plan(
        nodes=nodes,
        has_planned_stops=True,
        profile=profile,
        fencing=not has_watchdogs,
        faults=chance.randrange(3),
        drift_ppm=(0,) * nodes,
        watchdog_ms=PARTIAL_WATCHDOG_MS if has_watchdogs else 0,
        watchdogs_fence=True,
        tie_breaker="register" if has_watchdogs and nodes % 2 == 0 else "",
        chained=chance.random() < 0.5,
    )


def _with_partial_failures(chance: Random) -> Plan:
    """Draw a plan with partial failures. A deadtime of 3 s is longer than the shortest interval between restarts."""
    nodes = chance.choice((2, 2, 3, 3, 3, 3, 3, 4, MAX_NODES))
    profile = chance.choice((*["all"] * 5, "spared"))
    means = "watchdog" if profile == "spared" else chance.choice((*["device", "watchdog"] * 3, "none"))
    needs_tie_breaker = nodes == 2 and means == "watchdog"
    names = [f"n{number}" for number in range(1, nodes + 1)]
    return Plan(
        nodes=nodes,
        fencing=means == "device",
        fails_partly=True,
        profile=profile,
        faults=chance.randrange(2, 9),
        drift_ppm=tuple(chance.choice((0, chance.randrange(-200, 200))) for _ in range(nodes)),
        deadtime_s=chance.choice((0, 3)),
        watchdog_ms=PARTIAL_WATCHDOG_MS if means == "watchdog" else 0,
        watchdogs_fence=chance.random() < 0.8,
        tie_breaker="register" if needs_tie_breaker or (nodes % 2 == 0 and chance.random() < 0.3) else "",
        promotions=chance.random() < 0.2,
        chained=chance.random() < 0.3,
        variations=fencing_faults.levels_and_delays(chance, names) if means == "device" else (),
    )


def _with_power_off_detection(chance: Random) -> Plan:
    nodes = chance.choice((2, 2, 3, 3, 3, 3, 4, MAX_NODES))
    return Plan(
        nodes=nodes,
        fencing=True,
        detects_power_off=True,
        times="vm",
        profile="pauses" if chance.random() < 0.15 else "all",
        faults=chance.randrange(MIN_FAULTS, MAX_FAULTS + 1),
        drift_ppm=tuple(chance.choice((0, chance.randrange(-200, 200))) for _ in range(nodes)),
        tie_breaker="register" if nodes % 2 == 0 and chance.random() < 0.3 else "",
        promotions=chance.random() < 0.2,
    )


def _with_rounds(chance: Random) -> Plan:
    nodes, promotions, remotes = chance.choice((2, 3, 3, 3)), chance.random() < 0.6, chance.choice((0, 0, 0, 1, 1))
    extras = chance.choice(((), *[targeted_faults.ON_THE_PROMOTED] * 2, targeted_faults.WITH_REPLICAS)) * promotions
    return Plan(
        nodes=nodes,
        fencing=chance.random() < 0.75,
        profile="rounds",
        faults=0,
        rounds=ROUNDS,
        drift_ppm=(0,) * nodes,
        older=chance.randrange(1, nodes + 1) if chance.random() < OLDER_SHARE else 0,
        migrations=True,
        promotions=promotions,
        chained=chance.random() < 0.6,
        variations=(STICKY, *extras),
        remotes=remotes,
        has_guest=bool(remotes) and chance.random() < 0.3,
        migrates_guest=chance.random() < 0.5,
    )


def _with_remote_nodes(chance: Random) -> Plan:
    nodes = chance.choice((2, 3, 3, 3))
    profile = "workers" if chance.random() < 0.25 else "all"
    return Plan(
        nodes=nodes,
        fencing=chance.random() < 0.8,
        profile=profile,
        faults=chance.randrange(MIN_FAULTS, MAX_FAULTS + 1),
        drift_ppm=(0,) * nodes,
        promotions=chance.random() < 0.4,
        chained=chance.random() < 0.3,
        remotes=chance.choice((1, 1, 2)),
        reconnects=chance.random() < 0.3,
        has_guest=chance.random() < 0.4,
        migrates_guest=chance.random() < 0.5 or profile == "workers",
    )


def _with_rapid_changes(chance: Random) -> Plan:
    drawn = _with_targeted_faults(chance)
    variations = tuple(dict.fromkeys(targeted_faults.ON_THE_PROMOTED * drawn.promotions + drawn.variations))
    return replace(drawn, profile="rapid", permanent_loss=False, variations=variations)


def _with_long_partition(chance: Random) -> Plan:
    """Draw a plan with a long partition, usually without fence devices, which would end the partition early."""
    while True:
        drawn = _with_targeted_faults(chance)
        if drawn.profile == "all" and (chance.random() < 0.3 or (drawn.nodes > 2 and not drawn.fencing)):
            chained = chance.random() < 0.2
            return replace(
                drawn,
                long_partition=True,
                gives_up=True,
                permanent_loss=False,
                chained=chained,
                faults=drawn.faults // 2,
            )


def _with_blocking_failure(chance: Random) -> Plan:
    """Draw a plan with a blocking failure, and without anything that would stop the blocked resource by force."""
    while True:
        drawn = _with_long_partition(chance)
        if drawn.nodes > 2 and not drawn.fencing and not drawn.watchdog_ms:
            variations = (*drawn.variations, targeted_faults.GUEST_BLOCKS)
            return replace(drawn, blocking=True, gives_up=False, variations=variations)


def _with_targeted_faults(chance: Random) -> Plan:
    """Draw a plan with targeted faults. Most clusters are small, because these show the same bugs at less cost."""
    nodes = chance.choice((2, 2, 3, 3, 3, 3, 3, 3, 4, MAX_NODES))
    fencing, promotions = chance.random() < 0.4, chance.random() < 0.4
    is_gentle = chance.random() < GENTLE_SHARE
    variations = () if is_gentle else targeted_faults.variations(chance, promotions=promotions)
    return Plan(
        nodes=nodes,
        fencing=fencing,
        profile="gentle" if is_gentle else "all",
        faults=chance.randrange(MIN_FAULTS, MAX_FAULTS + 1),
        drift_ppm=(0,) * nodes,
        older=chance.randrange(1, nodes + 1) if chance.random() < OLDER_SHARE else 0,
        tie_breaker="register" if nodes % 2 == 0 and chance.random() < 0.3 else "",
        watchdog_ms=WATCHDOG_MS if not fencing and nodes > 2 and chance.random() < 0.25 else 0,
        watchdogs_fence=chance.random() < 0.5,
        promotions=promotions,
        variations=variations,
        permanent_loss=nodes > 2
        and not is_gentle
        and targeted_faults.WAITS_FOR_NODES not in variations
        and chance.random() < 0.5,
        operators=True,
        administrators=True,
        migrations=True,
        targeted_faults=True,
    )
