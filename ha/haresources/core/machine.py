# SPDX-License-Identifier: GPL-2.0-or-later
"""The Machine of haresources mode: events in, effects out."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ha.haresources.core.announce import HEARTBEAT, announce
from ha.haresources.core.conversation import ASK_AGAIN, FAILBACK, FAILED, TRANSFER, UNCLAIMED, Conversation
from ha.haresources.core.lost_peer import GRACE, LostPeer
from ha.haresources.core.peer import FENCE_AGAIN, Peer
from ha.haresources.core.record import RecordFile
from ha.haresources.core.settings import Settings
from ha.haresources.core.work import PAUSE, Work
from ha.haresources.model.execution import FenceEnd, ScriptEnd
from ha.haresources.model.hold import ALL, NOTHING, WORDS, Hold, word_of
from ha.haresources.msg import Answer, ConfirmDead, GetHolding, GoStandby, GroupLine, Holding, TakeOver
from ha.heartbeat.msg import Announced, NodeStatus, NothingRuns, ResourcesHeld
from ha.machine import (
    Client,
    Connected,
    Effect,
    Event,
    Finished,
    Fired,
    Instant,
    Local,
    Lost,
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
    """See `ha.haresources.core.build`."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._outbox = outbox = Outbox()
        self._record_file = RecordFile(outbox)
        self.work = Work(outbox, settings)
        self.peer = Peer(outbox, settings)
        self.conversation = Conversation(outbox, settings, self.work, self.peer, self._record_file)
        self.lost = LostPeer(outbox, settings, self.peer, self.conversation)
        self.looked = False
        self.leave_asked = False
        self.stop_asked = False
        """rmd is in a hurry, or what is needed to say goodbye was given up."""
        self.reset_asked = False
        self.told = ""
        self.under_way: tuple[str, Hold] = ("", NOTHING)
        """A transfer that an earlier life of this worker agreed on with a Heartbeat 3.0.6."""
        self.done: Mapping[str, str] | None = None
        """Its `done`, heard before we had looked: it is not said again."""
        self.same_pair = True

    def step(self, event: Event, now: Instant) -> list[Effect]:
        assert now >= self._outbox.now, f"time went back: {self._outbox.now} => {now}"
        self._outbox.begin(now)
        self._EVENTS[type(event)](self, event)
        self._reset_if_stuck()
        self._tell_heartbeat()
        self._check()
        return self._outbox.take()

    def _check(self) -> None:
        """What may be active here is what we answer for."""
        if self.conversation.phase not in ("looking", "left"):
            assert self.work.active_kinds() <= self.conversation.owned, (self.conversation.owned, self.work.states)

    def _reset_if_stuck(self) -> None:
        """As Heartbeat 3.0.6 does: the other node takes over what it misses, and must not find it running here."""
        stuck = [key for key, state in self.work.states.items() if state == "stuck"]
        if stuck and self.settings.resets and not self.reset_asked:
            self.reset_asked = True
            self._outbox.send(RMD, ResetNode(reason=f"{', '.join(stuck)} cannot be stopped"))

    def _tell_heartbeat(self) -> None:
        """For cl_status rscstatus."""
        changing = not self.work.idle or self.conversation.phase in ("looking", "waiting", "starting")
        hold = "transition" if changing else word_of(self.conversation.owned)
        if hold != self.told:
            self.told = hold
            self._outbox.send(HEARTBEAT, ResourcesHeld(rsc_hold=hold))

    # Start and end ---------------------------------------------------------------------------------------------------

    def _on_started(self, event: Started) -> None:
        record = self._record_file.load(event.persisted)
        if record is not None and record.boot_id == self.settings.boot_id:
            self.conversation.restore(record)
            self.same_pair = record.pair_id == self.settings.pair_id
            self.under_way = record.transfer[0], WORDS.get(record.transfer[1], NOTHING)
        self.work.begin(self.work.look(), self._looked)

    def _looked(self) -> None:
        """What runs here without being ours may run elsewhere as well: it is stopped before a word is said."""
        if not self.same_pair:
            self.conversation.disown_inactive()
        owned = self.conversation.owned
        for group in self.work.active(self.settings.groups(ALL - owned)):
            self._outbox.log(
                "critical", f"group {group.key} is running although this node does not hold it; stopping it"
            )
        self.work.begin(self.work.release(self.settings.groups(ALL - owned)), self._take_up)

    def _take_up(self) -> None:
        if self.leave_asked:
            self._ready()
            return
        # What does not run at all waits until the other node was heard: haresources may have changed meanwhile.
        running = self.work.active(self.settings.groups(self.conversation.owned))
        self.work.begin(self.work.take(running), self._ready)

    def _ready(self) -> None:
        self.looked = True
        self.conversation.begin()
        if self.leave_asked:
            self._leave()
        elif self.under_way[1] and self.peer.state in ("init", "up", "active"):
            self.conversation.resume(*self.under_way)
            if self.done is not None:
                self.conversation.heard(self.done, old=True)
        elif self.peer.alive:
            self.conversation.meet()
        elif self.peer.state != "init":
            self.conversation.peer_gone()

    def _on_stopping(self, _event: Stopping) -> None:
        """Without having left: resources run on, and nothing is said."""

    def _leave(self) -> None:
        self.leave_asked = True
        if not self.looked:
            return
        if self.conversation.phase == "left":
            self._tell_rmd()
        elif self.conversation.phase != "leaving":
            self._outbox.log("notice", "shutting down: releasing all resources first")
            self.conversation.leave(self.has_left)

    def has_left(self) -> None:
        """Only a node on which nothing runs says goodbye."""
        if self.work.active_kinds():
            self._outbox.log(
                "critical", "shutting down with resources that failed to stop; the peer will treat this node as failed"
            )
        else:
            self._outbox.send(HEARTBEAT, NothingRuns())
        self._tell_rmd()

    def _tell_rmd(self) -> None:
        stuck = [group.key for group in self.work.active(self.settings.groups(ALL))]
        if self.stop_asked:
            self._outbox.send(RMD, ResourcesStopped(failed=stuck))
        else:
            self._outbox.send(RMD, LeftCluster(nothing_runs=not stuck))

    # News ------------------------------------------------------------------------------------------------------------

    def _on_connected(self, event: Connected) -> None:
        if event.peer == HEARTBEAT:
            self._outbox.send(HEARTBEAT, ResourcesHeld(rsc_hold=self.told or "transition"))

    def _on_received(self, event: Received) -> None:
        match event.sender, event.message:
            case Local("heartbeat"), NodeStatus(node=node) if node == self.settings.peer:
                self._peer(event.message)
            case Local("heartbeat"), Announced(node=node) if node == self.settings.peer:
                self._heard(event.message, old=True)
            case Local("heartbeat"), Announced(node=node, fields=fields) if node == self.settings.node:
                self._wished(fields)
            case Remote(node=node), Announced() if node == self.settings.peer:
                self._heard(event.message, old=False)
            case Local("rmd"), LeaveCluster() | StopResources():
                self.stop_asked = isinstance(event.message, StopResources)
                self._leave()
            case Client(), _:
                self._asked(event.sender, event.message)

    def _heard(self, message: Announced, old: bool) -> None:
        if self.conversation.phase not in ("looking", "leaving", "left"):
            self.conversation.heard(message.fields, old)
        elif message.fields.get("t") == "starting" and self.looked:  # else more may run here than we hold
            self.conversation.say_held(stable=False)
        elif old and (message.fields.get("t"), message.fields.get("info")) == ("ask_resources", "done"):
            self.done = message.fields

    def _wished(self, fields: Mapping[str, str]) -> None:
        """A program at heartbeat's register socket, such as ipfail, wants this node to go standby."""
        what = WORDS.get(fields.get("rsc_hold", ""), NOTHING)
        why = self.conversation.go_standby(what) if what else "the request names no groups"
        self._outbox.log("notice", f"a client requested standby for this node{f'; rejected: {why}' if why else ''}")

    def _peer(self, status: NodeStatus) -> None:
        old, new_start = self.peer.state, status.generation != self.peer.generation
        self.peer.on_status(status)
        if not self.looked:
            return
        if self.peer.alive:
            self.lost.returned()
            if old not in ("up", "active") or new_start:
                self.conversation.meet()
        elif status.state not in (old, "init"):  # init: our own heartbeat was restarted, and looks for the peer
            self.conversation.peer_gone()

    def _on_fired(self, event: Fired) -> None:
        {
            PAUSE: self.work.resumed,
            TRANSFER: self.conversation.overdue,
            FAILED: self.conversation.group_failed,
            FAILBACK: self.conversation.fail_back,
            ASK_AGAIN: self.conversation.ask_again,
            UNCLAIMED: self.conversation.unclaimed,
            GRACE: self.lost.grace_is_over,
            FENCE_AGAIN: self.lost.consider,
        }[event.timer]()

    def _on_finished(self, event: Finished) -> None:
        if isinstance(event.outcome, FenceEnd):
            self.lost.fenced(event.operation, event.outcome)
        else:
            assert isinstance(event.outcome, ScriptEnd), event.outcome
            self.work.ended(event.operation, event.outcome)

    # Programs --------------------------------------------------------------------------------------------------------

    def _asked(self, client: Client, message: Message) -> None:
        if isinstance(message, GetHolding):
            self._outbox.reply(client, self._holding())
            return
        conversation = self.conversation
        why = f"unsupported request {type(message).__name__}"
        if isinstance(message, GoStandby):
            why = conversation.go_standby(WORDS[message.what])
        elif isinstance(message, TakeOver):
            why = conversation.why_not()
            if not why:
                announce(self._outbox, "hb_takeover", rsc_hold=message.what)
        elif isinstance(message, ConfirmDead):
            known = message.node.lower() == self.settings.peer
            why = self.lost.confirmed() if known else f"{message.node} is not the other node ({self.settings.peer})"
        self._outbox.reply(client, Answer(accepted=not why, text=why))

    def _holding(self) -> Holding:
        peer_hold = self.peer.hold
        lines = [GroupLine(key=g.key, home=g.node, state=self.work.states[g.key]) for g in self.settings.groups(ALL)]
        return Holding(
            hold=self.told or "transition",
            phase=self.conversation.phase,
            peer=self.settings.peer,
            peer_state=self.peer.state,
            peer_hold="unknown" if peer_hold is None else word_of(peer_hold),
            groups=lines,
            node=self.settings.node,
            can_fence=bool(self.settings.devices),
        )

    def _ignore(self, _event: Wall | Lost) -> None:
        """No wall clock is needed; who hangs up has had its answer."""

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
