# SPDX-License-Identifier: GPL-2.0-or-later
"""Applies this node's PCMK_node_start_state, once for each start of the node.

Rule. At its first join, the node sets its permanent attribute `standby`, and only then sends its history. No DC gives
an action to a node whose history it lacks.

Without quorum the configuration cannot be changed, but the node must join, so that the DC can stop its resources and
allow its shutdown. A node that starts in standby then joins with a transient attribute `standby`, and removes that
when the permanent one is committed.

The start in which the state was applied is stored on disk, so that a restarted crmd does not undo `ha node online`.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto

from ha.attrd.msg import UpdateAttribute, Updated
from ha.crm.core.member.context import Context
from ha.crm.core.member.standby_writes import StandbyWrites
from ha.crm.model.start_state import ON, STANDBY, STANDBY_VALUES
from ha.lib.machine import Keep

RECORD = "start-state-applied"
"""The name of the file that holds the id of the start."""


class Phase(Enum):
    BEFORE_JOIN = auto()
    WRITING = auto()
    """The permanent attribute is not committed yet."""
    CLEARING = auto()
    """attrd is removing the transient attribute, which an earlier crmd may have set too."""
    DONE = auto()


class StartState:
    def __init__(self, context: Context, writes: StandbyWrites) -> None:
        self._context, self._writes = context, writes
        self._value = STANDBY_VALUES.get(context.settings.start_state.lower(), "")
        self._phase = Phase.BEFORE_JOIN if self._value else Phase.DONE
        self._update: UpdateAttribute | None = None
        """The last request to attrd."""
        self._is_updated = False

    @property
    def awaits_standby(self) -> bool:
        """True if the node must be in standby, and the configuration does not have that yet."""
        return self._value == ON and self._phase in (Phase.BEFORE_JOIN, Phase.WRITING)

    @property
    def holds_join(self) -> bool:
        if self._phase is not Phase.WRITING:
            return False
        return not self._writes.is_blocked or (self._value == ON and not self._is_updated)

    def on_started(self, persisted: Mapping[str, bytes]) -> None:
        settings = self._context.settings
        if settings.start_state.lower() not in STANDBY_VALUES:
            self._context.log(
                "warning", "ignoring an invalid PCMK_node_start_state: expected standby, online or default"
            )
        if persisted.get(RECORD) == settings.start_id.encode():
            self._phase = Phase.DONE

    def on_join(self) -> None:
        """Apply the state at the first join. At a later one, set the transient attribute again, for another CIB."""
        if self._phase is Phase.BEFORE_JOIN:
            self._context.log("notice", f"joining with PCMK_node_start_state={self._context.settings.start_state}")
            self._writes.request(self._context.node, self._value)
            self._phase = Phase.WRITING
        elif self._phase is Phase.WRITING and self._update is not None:
            self._set_transient(ON)

    def review(self) -> None:
        """Take the next step, if the state of the write allows one."""
        if self._phase is not Phase.WRITING:
            return
        if self._context.node not in self._writes.pending:
            if self._value == ON:
                self._phase = Phase.CLEARING
                self._set_transient(None)
            else:
                self._finish()
        elif self._value == ON and self._writes.is_blocked and self._update is None:
            self._set_transient(ON)

    def resend(self) -> None:
        if self._update is not None:
            self._context.send_to_worker("attrd", self._update)

    def on_updated(self, message: Updated) -> None:
        if self._update is None or message.request_id != self._update.request_id:
            return
        if message.rc != 0:
            self._context.log("error", f"cannot change the transient attribute {STANDBY}: {message.reason}")
        self._is_updated = message.rc == 0
        if self._phase is Phase.CLEARING:
            self._finish()

    def _set_transient(self, value: str | None) -> None:
        self._update = UpdateAttribute(request_id=self._context.new_request_id(), name=STANDBY, value=value)
        self._is_updated = False
        self.resend()

    def _finish(self) -> None:
        self._phase, self._update = Phase.DONE, None
        self._context.emit(Keep(RECORD, self._context.settings.start_id.encode()))
