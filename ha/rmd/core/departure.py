# SPDX-License-Identifier: GPL-2.0-or-later
"""How the node leaves the cluster: who is asked to stop its resources, and when the workers may end (P1).

    HERE ──begin, given up──► LEAVING ──the crmd has left──────────────────────────────► GONE: the workers end
      │                          │ no crmd any more, too late, asked to stop again         ▲
      └──────────────────────────┴────► STOPPING ──the lrmd has stopped them───────────────┘
                                            └──it cannot──► reset of the node

Rules of this file

* The crmd's way is the better one: resources move off first, and heartbeat says goodbye. It needs other workers: when
  one of those was given up, or the crmd itself, the lrmd stops what is active, and the node leaves without a goodbye.
* The node stays a member of the cluster, and its peers start nothing of what it has, until its resources are stopped.
* Resources that may be active and cannot be stopped are answered by a reset.
* A node without an lrmd has no resources.
"""

from __future__ import annotations

from enum import Enum
from typing import TypeAlias

from msgspec import Struct

from ha.machine import Instant, Level

NEEDED_TO_LEAVE = frozenset({"heartbeat", "ccm", "cib", "lrmd", "attrd", "crmd"})
"""Without one of these the crmd cannot have its resources moved off and say goodbye."""


class Phase(Enum):
    HERE = "here"
    LEAVING = "leaving"
    STOPPING = "stopping"
    GONE = "gone"


class Alive(Struct, frozen=True):
    """Which of the two that can be asked has a process, or will have one soon. `lrmd` None: the node has no lrmd."""

    crmd: bool
    lrmd: bool | None


class AskCrmd(Struct, frozen=True):
    """LeaveCluster, now or when its link stands; then say `left`."""


class AskLrmd(Struct, frozen=True):
    """StopResources, now or when its link stands; then say `stopped`."""


class EndWorkers(Struct, frozen=True):
    """In the reverse of their start order; then rmd ends."""


class ResetNode(Struct, frozen=True):
    reason: str


class Tell(Struct, frozen=True):
    level: Level
    text: str


Order: TypeAlias = AskCrmd | AskLrmd | EndWorkers | ResetNode | Tell


class Departure:
    """`timeout_ms` bounds the crmd's way, and then the lrmd's."""

    def __init__(self, timeout_ms: int) -> None:
        self._timeout_ms = timeout_ms
        self.phase = Phase.HERE
        self.due: Instant | None = None
        """When `fired` is to be called."""

    def asked(self, alive: Alive, now: Instant) -> list[Order]:
        """An operator, or init, has the node stop; said again, it is in a hurry. No hurry ends the workers while
        resources are active: the peers would start a second copy."""
        match self.phase:
            case Phase.HERE if alive.crmd:
                return self._become_leaving(now)
            case Phase.HERE if not alive.lrmd:
                return [
                    Tell("info", "crmd is not running; skipping the cluster shutdown sequence"),
                    *self._become_gone(),
                ]
            case Phase.HERE:
                return self._become_stopping("crmd is not running", alive, now)
            case Phase.LEAVING:
                return self._become_stopping("received a second stop request", alive, now)
            case Phase.STOPPING:
                return [Tell("notice", "received another stop request; lrmd is still stopping the resources")]
            case Phase.GONE:
                return []

    def given_up(self, worker: str, alive: Alive, now: Instant, *, at_once: bool) -> list[Order]:
        """A worker died too often. `at_once`: its stanza wants the resources stopped without the crmd."""
        match self.phase:
            case Phase.HERE if alive.crmd and worker not in NEEDED_TO_LEAVE and not at_once:
                return self._become_leaving(now)
            case Phase.HERE:
                return self._become_stopping(f"{worker} is no longer restarted", alive, now)
            case Phase.LEAVING if at_once or not alive.crmd or worker in NEEDED_TO_LEAVE:
                return self._become_stopping(f"{worker} is no longer restarted", alive, now)
            case Phase.STOPPING if alive.lrmd is False:
                return [
                    ResetNode("lrmd is no longer restarted, so the resources cannot be stopped"),
                    *self._become_gone(),
                ]
        return []

    def left(self, alive: Alive, now: Instant, *, nothing_runs: bool) -> list[Order]:
        """Handle crmd's report that it has left the cluster. With `nothing_runs`, no resource is active here.

        crmd leaves without being asked by rmd if the others consider this node fenced, or if `ha cluster stop --all`
        has set the node's attribute `shutdown`.
        """
        if self.phase not in (Phase.HERE, Phase.LEAVING):
            return []
        if not nothing_runs:
            return self._become_stopping("crmd has left the cluster, but resources may be active", alive, now)
        return [Tell("info", "crmd has left the cluster"), *self._become_gone()]

    def stopped(self, failed: tuple[str, ...]) -> list[Order]:
        """The lrmd: all are stopped but these."""
        if self.phase is not Phase.STOPPING:
            return []
        if failed:
            return [ResetNode(f"{', '.join(failed)} could not be stopped"), *self._become_gone()]
        return [Tell("notice", "all resources are stopped; this node is leaving the cluster"), *self._become_gone()]

    def fired(self, alive: Alive, now: Instant) -> list[Order]:
        """Time has passed."""
        if self.due is None or now < self.due:
            return []
        within = f"within {self._timeout_ms} ms"
        if self.phase is Phase.LEAVING:
            return self._become_stopping(f"crmd did not leave the cluster {within}", alive, now)
        return [ResetNode(f"the resources were not stopped {within}"), *self._become_gone()]

    def _become_leaving(self, now: Instant) -> list[Order]:
        self.phase, self.due = Phase.LEAVING, now + self._timeout_ms
        return [Tell("info", "asked crmd to leave the cluster"), AskCrmd()]

    def _become_stopping(self, why: str, alive: Alive, now: Instant) -> list[Order]:
        if alive.lrmd is None:
            return [Tell("info", f"{why}; this node has no lrmd, and so no resources"), *self._become_gone()]
        if not alive.lrmd:
            return [ResetNode(f"{why}, and lrmd is not running to stop the resources"), *self._become_gone()]
        self.phase, self.due = Phase.STOPPING, now + self._timeout_ms
        return [Tell("warning", f"{why}; asking lrmd to stop all resources on this node"), AskLrmd()]

    def _become_gone(self) -> list[Order]:
        self.phase, self.due = Phase.GONE, None
        return [EndWorkers()]
