# SPDX-License-Identifier: GPL-2.0-or-later
"""What a seed of the swarm is about. New kinds get new ranges: an old seed stays what it was when it found a bug."""

from __future__ import annotations

from random import Random

from msgspec import Struct
from msgspec.structs import replace

from ha.sim import closed_ports, turmoil
from ha.sim.administrators import ADMINISTRATORS, MECHANICS, WITH_FENCING, strike_at_migration
from ha.sim.faults import (
    EVERYTHING,
    HARMLESS,
    NODE_CHANGES,
    OPERATORS,
    SELF_FENCING,
    TIE_BREAKERS,
    WORKERS,
    Troublemaker,
    break_agent,
    break_stop,
)

MAX_NODES = 5
FAST_SHARE = 0.15
"""Of the small clusters; the fast profile sends eight times as many packets."""

OLDER_SHARE = 0.2
"""Clusters in the middle of a rolling upgrade."""

TIE_BREAKER_CHOICES = ("register", "register", "ping")
TIE_BREAKER_SEEDS = (0, 3, 6)
"""Of clusters with an even number of nodes those whose seed leaves this remainder by 7 have a tie-breaker: the others
stay what they were when they found a bug."""

WATCHDOG_MS = 10_000
WATCHDOG_SEEDS = 1
"""Of clusters without fencing those whose seed leaves this remainder by 3 fence themselves by watchdogs."""

ADAPTIVE_SEEDS = (1, 5)
"""Clusters whose seed leaves this remainder by 11 have an adaptive detector."""

CHANGING_SEEDS = 6
"""In clusters whose seed leaves this remainder by 13 nodes are added and deleted."""

BURNING_SEEDS = 4_000_000
"""In clusters of seeds from here on most nodes are lost at once, and an operator has the others go on."""

NEWCOMERS = 2
"""So many nodes wait there to be added."""

BUSY_SEEDS = 1_000_000
"""In clusters of seeds from here on operators are at work, too."""

RECONFIGURED_SEEDS = 2_000_000
"""In clusters of seeds from here on resources are reconfigured, too."""

MIGRATING_SEEDS = 3_000_000
"""In clusters of seeds from here on a resource moves live, too."""

SERVICED_SEEDS = 5_000_000
"""Clusters of seeds from here on are as the first ones, and are restarted without a boot and probed anew, too."""

PROMOTING_SEEDS = 6_000_000
"""Those from here on have REPLICA, too: a resource that runs on all nodes, and is promoted on one."""
REPLICA = "replica"

TURMOIL_SEEDS = 7_000_000
"""From here on anything but a disaster may come together, and is aimed: see `ha.sim.turmoil`."""
GENTLE_SHARE = 0.15

GIVING_UP_SEEDS = 8_000_000
"""From here on rmd gives workers up, too."""

EXILE_SEEDS = 9_000_000
"""From here on one cut outlasts the takeover grace, and disks keep nothing that was not synced."""

HASTY_SEEDS = 10_000_000
"""From here on there is no exile: agents are slow, and operators keep changing their minds."""

UCAST_SEEDS = 11_000_000
"""Clusters of seeds from here on are as the first ones, but speak by ucast and so hear of closed ports, truly or not:
see `ha.sim.closed_ports`."""
UCAST_ADAPTIVE_SHARE = 0.8

UNCONFIRMED_SEEDS = 12_000_000
"""From here on as from EXILE_SEEDS, but the DC is cut off while what it would stop is changed."""

BLOCKING_SEEDS = 13_000_000
"""From here on as from EXILE_SEEDS, but a resource with on-fail=block fails as its node is cut off."""

MIN_FAULTS, MAX_FAULTS = 5, 18


class Plan(Struct, frozen=True):
    """What a seed is about. Drawn from a stream of its own, so that no change of a core changes it."""

    nodes: int
    fencing: bool
    profile: str
    faults: int
    drift_ppm: tuple[int, ...]
    media: int = 1
    times: str = "default"
    older: int = 0
    """The number of a node that runs an older release yet; 0: none."""
    tie_breaker: str = ""
    """What decides between halves: register, ping, or nothing."""

    watchdog_ms: int = 0
    """Without fence devices: the timeout of each node's watchdog, by which it fences itself; 0: there is none."""

    watchdogs_fence: bool = False
    """stonith-enabled is true all the same: stonithd waits for the watchdogs, not the takeover grace."""

    detector: str = "fixed"

    newcomers: int = 0
    """Nodes beside `nodes` that ha.cf does not name; 0: no node is added or deleted."""

    autojoin: str = "none"

    operators: bool = False
    """Somebody changes the configuration meanwhile."""

    administrators: bool = False
    """And that of the resources, too."""

    migrations: bool = False
    """One resource can be moved live, and is, again and again."""

    disaster: bool = False
    """Half of the nodes or more are lost at once, until all is healed."""

    mechanics: bool = False
    """The cluster is stopped and started on machines that stay on, and nodes go while they are probed."""

    promotions: bool = False

    turmoil: bool = False

    gives_up: bool = False

    casualty: bool = False
    """A node is lost and stays so: the others have to come to rest without it."""

    exile: bool = False
    """A minority is cut off and lives on, until the others have taken over what they may."""

    unconfirmed: bool = False
    """That minority has the DC, and changes of the configuration that were never acknowledged."""

    blocking: bool = False
    """That minority has a failure that blocks, of which the others may not have heard."""

    chained: bool = True
    """Three resources stop one after the other. The grace is made for that, and has time to spare on most nodes."""

    ucast: bool = False

    variations: tuple[str, ...] = ()
    """Lines that are merged into the configuration."""

    ground: str = "heartbeat"

    @property
    def troublemakers(self) -> tuple[Troublemaker, ...]:
        return self._of_its_kind() + MECHANICS * 3 * self.mechanics + self._with_closed_ports() * self.ucast

    @property
    def banisher(self) -> Troublemaker:
        if self.blocking:
            return turmoil.banish_as_it_blocks
        return turmoil.banish_in_mid_change if self.unconfirmed else turmoil.banish

    def _with_closed_ports(self) -> tuple[Troublemaker, ...]:
        if self.profile == "workers":
            return closed_ports.UNNOTICED
        return (closed_ports.HARMLESS + closed_ports.WITH_FENCING * self.fencing) * 3

    def _of_its_kind(self) -> tuple[Troublemaker, ...]:
        base = EVERYTHING + WITH_FENCING if self.fencing else SELF_FENCING if self.watchdog_ms else HARMLESS
        if self.turmoil:
            given_up = (turmoil.give_worker_up,) * 10 * self.gives_up
            return base + OPERATORS + ADMINISTRATORS + MECHANICS + TIE_BREAKERS[self.tie_breaker] + given_up
        if self.administrators:
            return base + OPERATORS + ADMINISTRATORS * 2 + (strike_at_migration,) * 10 * self.migrations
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
        """Of `ha.sim.stack`."""
        return {
            "media": str(self.media), "profile": self.times, "older": f"n{self.older}",
            "tie_breaker": self.tie_breaker, "detector": self.detector, "ground": self.ground,
            **({"watchdog": str(self.watchdog_ms)} if self.watchdog_ms else {}),
            **({"medium": "ucast"} if self.ucast else {}),
            **({"disks": "lazy"} if self.exile else {}),
            **({"listed": str(self.nodes), "autojoin": self.autojoin} if self.newcomers else {}),
        }  # fmt: skip


def plan(seed: int, ground: str = "heartbeat") -> Plan:
    """On `ha.sim.rings` a seed is about the same, less what that ground leaves out."""
    drawn = _drawn(seed)
    if ground == drawn.ground:
        return drawn
    return replace(drawn, ground=ground, tie_breaker="", newcomers=0, disaster=False, detector="fixed", ucast=False)


def _drawn(seed: int) -> Plan:
    chance = Random(f"{seed}/plan")
    if seed >= BLOCKING_SEEDS:
        return _blocking(chance)
    if seed >= UNCONFIRMED_SEEDS:
        return replace(_exile(chance), unconfirmed=True)
    if seed >= UCAST_SEEDS:
        detector = "adaptive" if chance.random() < UCAST_ADAPTIVE_SHARE else "fixed"
        return replace(plan(seed % BUSY_SEEDS), ucast=True, detector=detector, newcomers=0, autojoin="none")
    if seed >= HASTY_SEEDS:
        return _hasty(chance)
    if seed >= EXILE_SEEDS:
        return _exile(chance)
    if seed >= TURMOIL_SEEDS:
        return replace(_turmoil(chance), gives_up=seed >= GIVING_UP_SEEDS)
    nodes = chance.choice((2, 3, 3, 3, 4, MAX_NODES))
    fencing = chance.random() < 0.7
    operators = BUSY_SEEDS <= seed < BURNING_SEEDS
    disaster = BURNING_SEEDS <= seed < SERVICED_SEEDS
    mechanics = seed >= SERVICED_SEEDS
    changing = seed % 13 == CHANGING_SEEDS and not operators and not disaster
    return Plan(
        nodes=nodes,
        newcomers=NEWCOMERS if changing else 0,
        autojoin="other" if changing and seed // 13 % 3 == 0 else "none",
        fencing=fencing,
        operators=operators,
        administrators=operators and seed >= RECONFIGURED_SEEDS,
        migrations=operators and seed >= MIGRATING_SEEDS,
        disaster=disaster,
        mechanics=mechanics,
        promotions=seed >= PROMOTING_SEEDS,
        watchdog_ms=(
            WATCHDOG_MS
            if not fencing and nodes > 2 and seed % 3 == WATCHDOG_SEEDS and not changing and not operators
            else 0
        ),
        watchdogs_fence=seed // 3 % 2 == 0,
        profile="workers" if chance.random() < 0.2 and seed < BURNING_SEEDS else "all",
        faults=chance.randrange(MIN_FAULTS, MAX_FAULTS + 1) * (2 if RECONFIGURED_SEEDS <= seed < SERVICED_SEEDS else 1),
        drift_ppm=tuple(chance.choice((0, 0, chance.randrange(-200, 200))) for _ in range(nodes)),
        media=chance.choice((1, 1, 2)),
        times="fast" if chance.random() < FAST_SHARE and nodes <= 3 else "default",
        older=chance.randrange(1, nodes + 1) if chance.random() < OLDER_SHARE else 0,
        tie_breaker=chance.choice(TIE_BREAKER_CHOICES) if nodes % 2 == 0 and seed % 7 in TIE_BREAKER_SEEDS else "",
        detector="adaptive" if seed % 11 in ADAPTIVE_SEEDS else "fixed",
    )


def _hasty(chance: Random) -> Plan:
    drawn = _turmoil(chance)
    variations = tuple(dict.fromkeys(turmoil.ON_THE_PROMOTED * drawn.promotions + drawn.variations))
    return replace(drawn, profile="hasty", casualty=False, variations=variations)


def _exile(chance: Random) -> Plan:
    """Mostly without fence devices, which soon put an end to it."""
    while True:
        drawn = _turmoil(chance)
        if drawn.profile == "all" and (chance.random() < 0.3 or (drawn.nodes > 2 and not drawn.fencing)):
            chained = chance.random() < 0.2
            return replace(drawn, exile=True, gives_up=True, casualty=False, chained=chained, faults=drawn.faults // 2)


def _blocking(chance: Random) -> Plan:
    """Fencing, watchdogs and workers that are given up would all stop what is blocked."""
    while True:
        drawn = _exile(chance)
        if drawn.nodes > 2 and not drawn.fencing and not drawn.watchdog_ms:
            variations = (*drawn.variations, turmoil.GUEST_BLOCKS)
            return replace(drawn, blocking=True, gives_up=False, variations=variations)


def _turmoil(chance: Random) -> Plan:
    """Small clusters mostly: they have the same bugs for less."""
    nodes = chance.choice((2, 2, 3, 3, 3, 3, 3, 3, 4, MAX_NODES))
    fencing, promotions = chance.random() < 0.4, chance.random() < 0.4
    is_gentle = chance.random() < GENTLE_SHARE
    variations = () if is_gentle else turmoil.variations(chance, promotions=promotions)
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
        casualty=nodes > 2 and not is_gentle and turmoil.WAITS_FOR_NODES not in variations and chance.random() < 0.5,
        operators=True,
        administrators=True,
        migrations=True,
        turmoil=True,
    )
