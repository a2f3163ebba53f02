# SPDX-License-Identifier: GPL-2.0-or-later
"""The Machine of haresources mode: dispatches events, and handles the worker's startup and shutdown."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ha.haresources.core.announce import HEARTBEAT, announce
from ha.haresources.core.conversation import ASK_AGAIN, FAILBACK, FAILED, TRANSFER, UNCLAIMED, Conversation
from ha.haresources.core.lost_peer import GRACE, LostPeer
from ha.haresources.core.peer import FENCE_AGAIN, Peer
from ha.haresources.core.record import RecordFile
from ha.haresources.core.work import PAUSE, Work
from ha.haresources.model.execution import FenceEnd, ScriptEnd
from ha.haresources.model.hold import ALL, NOTHING, WORDS, Hold, word_of
from ha.haresources.model.settings import Settings
from ha.haresources.msg import Answer, ConfirmDead, GetHolding, GoStandby, GroupLine, Holding, TakeOver
from ha.heartbeat.msg import Announced, NodeStatus, NothingRuns, ResourcesHeld
from ha.lib.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Finished,
    Fired,
    Instant,
    Local,
    Lost,
    Machine,
    Message,
    Outbox,
    Received,
    Remote,
    Started,
    Stopping,
    Wall,
)
from ha.rmd.msg import LeaveCluster, LeftCluster, ResetNode, ResourcesStopped, StopResources

RMD = Local("rmd")


class HaresourcesMachine:
    """The core of the haresources worker. `ha.haresources.core` lists its parts."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._outbox = outbox = Outbox()
        self._record_file = RecordFile(outbox)
        self.work = Work(outbox, settings)
        self.peer = Peer(outbox, settings)
        self.conversation = Conversation(outbox, settings, self.work, self.peer, self._record_file)
        self.lost = LostPeer(outbox, settings, self.peer, self.conversation)
        self.startup_checked = False
        """The startup check of which groups run on this node has finished."""
        self.leave_asked = False
        self.stop_asked = False
        """rmd has asked with StopResources, its emergency stop, and not with LeaveCluster."""
        self.reset_asked = False
        self._reported_hold = ""
        """The state that was last sent to heartbeat for `cl_status rscstatus`."""
        self._saved_handover: tuple[str, Hold] = ("", NOTHING)
        """The phase and groups of a handover that the previous worker had begun with a Heartbeat 3.0.6."""
        self.done: Mapping[str, str] | None = None
        """That peer's `done`, if it arrived during the startup check. It is never repeated."""
        self.same_pair = True
        """rmd and apphbd have kept running since the record was saved."""

    def step(self, event: Event, now: Instant) -> list[Effect]:
        assert now >= self._outbox.now, f"time went back: {self._outbox.now} => {now}"
        self._outbox.begin(now)
        self._EVENTS[type(event)](self, event)
        self._reset_if_stuck()
        self._report_to_heartbeat()
        self._check()
        return self._outbox.take()

    def _check(self) -> None:
        """Assert that every group that may be active on this node is held by it."""
        if self.conversation.phase not in ("looking", "left"):
            assert self.work.active_kinds() <= self.conversation.owned, (self.conversation.owned, self.work.states)

    def _reset_if_stuck(self) -> None:
        """Ask rmd to reset this node if a group cannot be stopped, as Heartbeat 3.0.6 does.

        The peer would otherwise start the group while it still runs here.
        """
        stuck = [key for key, state in self.work.states.items() if state == "stuck"]
        if stuck and self.settings.resets and not self.reset_asked:
            self.reset_asked = True
            self._outbox.send(RMD, ResetNode(reason=f"{', '.join(stuck)} cannot be stopped"))

    def _report_to_heartbeat(self) -> None:
        """Send heartbeat the held groups if they have changed, for `cl_status rscstatus`."""
        changing = not self.work.idle or self.conversation.phase in ("looking", "waiting", "starting")
        hold = "transition" if changing else word_of(self.conversation.owned)
        if hold != self._reported_hold:
            self._reported_hold = hold
            self._outbox.send(HEARTBEAT, ResourcesHeld(rsc_hold=hold))

    # Start and end ---------------------------------------------------------------------------------------------------

    def _on_started(self, event: Started) -> None:
        record = self._record_file.load(event.persisted)
        if record is not None and record.boot_id == self.settings.boot_id:
            self.conversation.restore(record)
            self.same_pair = record.pair_id == self.settings.pair_id
            self._saved_handover = record.transfer[0], WORDS.get(record.transfer[1], NOTHING)
        self.work.begin(self.work.check_groups(), self._on_groups_checked)

    def _on_groups_checked(self) -> None:
        """Stop the groups that run here without being held, before any message is sent.

        They may run on the peer too.
        """
        if not self.same_pair:
            self.conversation.disown_inactive()
        owned = self.conversation.owned
        for group in self.work.active(self.settings.groups(ALL - owned)):
            self._outbox.log(
                "critical", f"group {group.key} is running although this node does not hold it; stopping it"
            )
        self.work.begin(self.work.release(self.settings.groups(ALL - owned)), self._complete_starts)

    def _complete_starts(self) -> None:
        """Complete the start of held groups that are partly running."""
        if self.leave_asked:
            self._ready()
            return
        # Fully stopped groups wait for the peer's report, because haresources may have changed.
        running = self.work.active(self.settings.groups(self.conversation.owned))
        self.work.begin(self.work.take(running), self._ready)

    def _ready(self) -> None:
        """End the startup, and handle the peer's state and any shutdown request that arrived during it."""
        self.startup_checked = True
        self.conversation.begin()
        if self.leave_asked:
            self._leave()
        elif self._saved_handover[1] and self.peer.state in ("init", "up", "active"):
            self.conversation.resume(*self._saved_handover)
            if self.done is not None:
                self.conversation.on_message(self.done, old=True)
        elif self.peer.alive:
            self.conversation.on_peer_up()
        elif self.peer.state != "init":
            self.conversation.on_peer_gone()

    def _on_stopping(self, _event: Stopping) -> None:
        """Do nothing on SIGTERM: the groups keep running, and the peer is not informed."""

    def _leave(self) -> None:
        self.leave_asked = True
        if not self.startup_checked:
            return
        if self.conversation.phase == "left":
            self._report_to_rmd()
        elif self.conversation.phase != "leaving":
            self._outbox.log("notice", "shutting down: releasing all resources first")
            self.conversation.leave(self._on_left)

    def _on_left(self) -> None:
        """Finish the shutdown. heartbeat may send its leave message only if no group is still active."""
        if self.work.active_kinds():
            self._outbox.log(
                "critical", "shutting down with resources that failed to stop; the peer will treat this node as failed"
            )
        else:
            self._outbox.send(HEARTBEAT, NothingRuns())
        self._report_to_rmd()

    def _report_to_rmd(self) -> None:
        stuck = [group.key for group in self.work.active(self.settings.groups(ALL))]
        if self.stop_asked:
            self._outbox.send(RMD, ResourcesStopped(failed=stuck))
        else:
            self._outbox.send(RMD, LeftCluster(nothing_runs=not stuck))

    # Events ----------------------------------------------------------------------------------------------------------

    def _on_connected(self, event: Connected) -> None:
        if event.peer == HEARTBEAT:
            self._outbox.send(HEARTBEAT, ResourcesHeld(rsc_hold=self._reported_hold or "transition"))

    def _on_received(self, event: Received) -> None:
        match event.sender, event.message:
            case Local("heartbeat"), NodeStatus(node=node) if node == self.settings.peer:
                self._on_peer_status(event.message)
            case Local("heartbeat"), Announced(node=node) if node == self.settings.peer:
                self._on_peer_message(event.message, old=True)
            case Local("heartbeat"), Announced(node=node, fields=fields) if node == self.settings.node:
                self._on_client_standby(fields)
            case Remote(node=node), Announced() if node == self.settings.peer:
                self._on_peer_message(event.message, old=False)
            case Local("rmd"), LeaveCluster() | StopResources():
                self.stop_asked = isinstance(event.message, StopResources)
                self._leave()
            case Client(), _:
                self._on_request(event.sender, event.message)

    def _on_peer_message(self, message: Announced, old: bool) -> None:
        if self.conversation.phase not in ("looking", "leaving", "left"):
            self.conversation.on_message(message.fields, old)
        # During the startup check, more may run here than is held.
        elif message.fields.get("t") == "starting" and self.startup_checked:
            self.conversation.report_held(stable=False)
        elif old and (message.fields.get("t"), message.fields.get("info")) == ("ask_resources", "done"):
            self.done = message.fields

    def _on_client_standby(self, fields: Mapping[str, str]) -> None:
        """Handle a standby request from a client of heartbeat's API, such as ipfail."""
        what = WORDS.get(fields.get("rsc_hold", ""), NOTHING)
        why = self.conversation.go_standby(what) if what else "the request names no groups"
        self._outbox.log("notice", f"a client requested standby for this node{f'; rejected: {why}' if why else ''}")

    def _on_peer_status(self, status: NodeStatus) -> None:
        old, new_start = self.peer.state, status.generation != self.peer.generation
        self.peer.on_status(status)
        if not self.startup_checked:
            return
        if self.peer.alive:
            self.lost.on_peer_returned()
            if old not in ("up", "active") or new_start:
                self.conversation.on_peer_up()
        elif status.state not in (old, "init"):  # "init" means that the local heartbeat has restarted
            self.conversation.on_peer_gone()

    def _on_fired(self, event: Fired) -> None:
        {
            PAUSE: self.work.on_pause_over,
            TRANSFER: self.conversation.on_handover_timeout,
            FAILED: self.conversation.retry_failed_group,
            FAILBACK: self.conversation.fail_back,
            ASK_AGAIN: self.conversation.repeat_starting,
            UNCLAIMED: self.conversation.on_unclaimed_timeout,
            GRACE: self.lost.on_grace_over,
            FENCE_AGAIN: self.lost.recover,
        }[event.timer]()

    def _on_finished(self, event: Finished) -> None:
        if isinstance(event.outcome, FenceEnd):
            self.lost.on_fence_result(event.operation, event.outcome)
        else:
            assert isinstance(event.outcome, ScriptEnd), event.outcome
            self.work.on_script_ended(event.operation, event.outcome)

    # Clients ---------------------------------------------------------------------------------------------------------

    def _on_request(self, client: Client, message: Message) -> None:
        if isinstance(message, GetHolding):
            self._outbox.reply(client, self._holding())
            return
        conversation = self.conversation
        why = f"unsupported request {type(message).__name__}"
        if isinstance(message, GoStandby):
            why = conversation.go_standby(WORDS[message.what])
        elif isinstance(message, TakeOver):
            why = conversation.handover_obstacle()
            if not why:
                announce(self._outbox, "hb_takeover", rsc_hold=message.what)
        elif isinstance(message, ConfirmDead):
            known = message.node.lower() == self.settings.peer
            why = (
                self.lost.on_confirmed_dead()
                if known
                else f"{message.node} is not the other node ({self.settings.peer})"
            )
        self._outbox.reply(client, Answer(accepted=not why, text=why))

    def _holding(self) -> Holding:
        peer_hold = self.peer.hold
        lines = [GroupLine(key=g.key, home=g.node, state=self.work.states[g.key]) for g in self.settings.groups(ALL)]
        return Holding(
            hold=self._reported_hold or "transition",
            phase=self.conversation.phase,
            peer=self.settings.peer,
            peer_state=self.peer.state,
            peer_hold="unknown" if peer_hold is None else word_of(peer_hold),
            groups=lines,
            node=self.settings.node,
            can_fence=bool(self.settings.devices),
        )

    def _ignore(self, _event: Wall | Lost) -> None:
        """Do nothing: this core needs no wall clock, and clients are answered at once."""

    _EVENTS: dict[type, Callable[[HaresourcesMachine, Any], None]] = {
        Started: _on_started,
        Wall: _ignore,
        Connected: _on_connected,
        Lost: _ignore,
        Received: _on_received,
        Fired: _on_fired,
        Finished: _on_finished,
        Stopping: _on_stopping,
    }


def build(*, settings: Settings) -> Machine:
    return HaresourcesMachine(settings)
