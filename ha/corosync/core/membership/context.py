# SPDX-License-Identifier: GPL-2.0-or-later
"""The outbox of ccm on corosync, with the durable state and this node's incarnation."""

from __future__ import annotations

from msgspec.structs import replace

from ha.ccm.model import StateError
from ha.corosync.core.membership import state
from ha.corosync.core.membership.state import State
from ha.lib.machine import Instant, Local, Outbox, Persist, Started


class Context(Outbox):
    def __init__(self, node: str, boot_id: str) -> None:
        super().__init__()
        self.node = node
        self.boot_id = boot_id
        self.run = ""
        """The id of this run of the worker."""
        self.state = State()
        """Changed only through `save`, so that it is durable before any later effect."""
        self.subscribers: list[Local] = []
        self._incarnations = 0
        self._deadlines: dict[str, Instant] = {}

    def restore(self, event: Started) -> None:
        """Adopt the state of the previous run. A boot or a clean leave has ended its incarnation."""
        self.run = event.incarnation
        try:
            self.state = state.load(event.persisted)
        except StateError as error:
            self.log("error", f"cannot use the saved membership state; starting as a new node: {error}")
        if not self.state.life:
            self.start_incarnation("first start")
        elif self.state.boot != self.boot_id:
            self.start_incarnation("the node has booted")
        elif self.state.is_leaving:
            self.start_incarnation("it had left the cluster")

    def start_incarnation(self, reason: str, *, evicted: bool = False) -> None:
        self._incarnations += 1
        self.log("info", f"this node starts a new incarnation: {reason}")
        life = f"{self.run}.{self._incarnations}"
        old = self.state
        is_void = old.last_quorum == (self.node,) and old.claim != "lasting" and old.boot != self.boot_id
        kept = State(promised=old.promised, last_quorum=() if is_void else old.last_quorum, claim=old.claim)
        needs_proof = kept.last_quorum == (self.node,)
        self._store(replace(kept, life=life, boot=self.boot_id, evicted=evicted, needs_proof=needs_proof))

    def save(self, **changes: object) -> None:
        """Change fields of the durable state. For what later effects wait, see Persist."""
        self._store(replace(self.state, **changes))

    def save_confirmed(self, confirm: str, **changes: object) -> None:
        """Save the state even if it is unchanged. A Finished named `confirm` follows when the disk has it."""
        self.state = replace(self.state, **changes)
        self.emit(Persist(state.STATE_NAME, state.encode(self.state), confirm=confirm))

    def _store(self, new: State) -> None:
        if new != self.state:
            self.state = new
            self.emit(Persist(state.STATE_NAME, state.encode(new)))

    def wake_at(self, timer: str, deadline: Instant) -> None:
        """Make sure that a step happens at `deadline` or, if the timer is armed already, no later."""
        armed = self._deadlines.get(timer)
        if deadline > self.now and (armed is None or armed <= self.now or deadline < armed):
            self._deadlines[timer] = deadline
            self.arm_at(timer, deadline)
