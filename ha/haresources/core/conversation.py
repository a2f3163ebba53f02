# SPDX-License-Identifier: GPL-2.0-or-later
"""What two nodes say to each other about who holds what, in Heartbeat's words.

    both start      starting / resource rsc_hold=none isstable=0; each takes what is at home on it; resource isstable=1
    standby X       ask_resources X me => ask_resources X other => (the first releases) resource isstable=0,
                    ask_resources X done => (the other acquires) resource isstable=1, ask_resources X done
    takeover X      hb_takeover X: the other one goes standby with the same groups, in its own words
    leave           (releases all) resource rsc_hold=none isstable=0 info=shutdown, shutdone

P1: groups are taken when the other node has said last that it does not hold them, has left, or is known to be dead
(`lost_peer`). What cannot be stopped is still held, and said to be held: no `done` follows then.

A Heartbeat 3.0.6 that is about to release groups says before that it does not hold them, and isstable=1 in between if
it is asked: with such a peer a release is proved by `done` or `shutdone` alone.

Source: packets between Heartbeat 3.0.6 nodes, and its documentation.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Literal, TypeAlias

from ha.haresources.core.announce import announce
from ha.haresources.core.peer import Peer
from ha.haresources.core.record import Record, RecordFile
from ha.haresources.core.settings import Settings
from ha.haresources.core.work import Work
from ha.haresources.model.hold import ALL, FOREIGN, LOCAL, NOTHING, WORDS, Hold, seen_from_peer, word_of
from ha.machine import Outbox

Phase: TypeAlias = Literal[
    "looking",  # at what runs here
    "waiting",  # for news of the peer
    "starting",  # the peer is there; who holds what?
    "stable",
    "asked",  # we want to go standby
    "giving",  # ... and release
    "given",  # ... and the peer acquires
    "promised",  # the peer wants to go standby and releases
    "taking",  # ... and we acquire
    "leaving",
    "left",
]
QUIET: tuple[Phase, ...] = ("waiting", "starting", "stable", "asked", "given", "promised")
"""In which no work is under way here."""
ANSWER_MS = 10_000  # for the first answer to ask_resources, as in Heartbeat 3.0.6
TRANSFER_MS = 60 * 60_000  # for the resource work that follows, as in Heartbeat 3.0.6
FAILED_GROUP_MS = 30_000  # from a failed start to standby, as in Heartbeat 3.0.6
SETTLE_MS = 2_000  # before what the peer lacks is given back to it
ASK_AGAIN_MS = 5_000
OLD_PEER_MS = 10_000  # of two that start, until what nobody claims is taken, as in Heartbeat 3.0.6
TRANSFER, FAILED, FAILBACK, ASK_AGAIN = "transfer", "failed", "failback", "ask-again"
UNCLAIMED = "unclaimed"


class Conversation:
    """`owned`: the kinds we answer for. `peer_hold`: what the peer holds, in its own words; None: it has not said."""

    def __init__(self, outbox: Outbox, settings: Settings, work: Work, peer: Peer, record_file: RecordFile) -> None:
        self._outbox = outbox
        self._settings = settings
        self._work = work
        self._peer = peer
        self._record_file = record_file
        self.phase: Phase = "looking"
        self.owned: Hold = NOTHING
        self.subject: Hold = NOTHING
        """What the transfer under way is about, in the words of the node that goes standby."""
        self.lent = False
        """The peer went standby with what is at home on it: that does not go home by itself before it was away."""

    def restore(self, record: Record) -> None:
        self.owned, self.lent = WORDS.get(record.owned, NOTHING), record.lent
        self._peer.restore(record.peer_file)

    def disown_inactive(self) -> None:
        """Stop holding the kinds of groups of which nothing runs on this node."""
        self.owned &= self._work.active_kinds()

    def begin(self) -> None:
        """End the startup check. Groups that could not be stopped count as held."""
        self.owned |= self._work.active_kinds()
        self.become("waiting")

    def _persist(self) -> None:
        waits = self._peer.is_old and self.phase in ("promised", "taking", "giving", "given")
        transfer = (self.phase, word_of(self.subject)) if waits else ("", "none")
        settings = self._settings
        peer_file = self._peer.file_digest or settings.haresources.mark
        record = Record(settings.boot_id, word_of(self.owned), transfer, self.lent, settings.pair_id, peer_file)
        self._record_file.save(record)

    # Speaking --------------------------------------------------------------------------------------------------------

    def say_held(self, stable: bool, info: str = "") -> None:
        fields = {"rsc_hold": word_of(self.owned), "rtype": "full", "isstable": "1" if stable else "0"}
        fields["result"] = self._settings.haresources.mark
        announce(self._outbox, "resource", **fields, **({"info": info} if info else {}))

    def become(self, phase: Phase) -> None:
        if phase != self.phase:
            self._outbox.log("info", f"{self.phase} => {phase}")
            self.phase = phase

    def stable(self) -> None:
        """Nothing is under way: say what we hold, and see what is left to do."""
        self.subject = NOTHING
        self._outbox.disarm(TRANSFER)
        self.become("stable")
        self._persist()
        self.say_held(stable=True)
        self.consider()

    # The peer comes and goes -----------------------------------------------------------------------------------------

    def meet(self) -> None:
        """The peer is there: it is asked what it holds, and told what we hold."""
        if self.subject and self._peer.is_old:
            return  # our heartbeat was restarted, and it has not noticed: the transfer goes on
        self._peer.on_joined()
        if self.phase in QUIET:
            self._break_off()
            self.become("starting")
            self._greet()
        else:
            self.subject = NOTHING  # the work goes on, and is not for the peer any more

    def _break_off(self) -> None:
        """What was said of a transfer may be lost, by a restart here or there. `consider` finds what was released."""
        self.subject = NOTHING
        self._persist()  # nor does a restarted worker go on with it
        self._outbox.disarm(TRANSFER)
        self._outbox.disarm(UNCLAIMED)

    def _greet(self) -> None:
        announce(self._outbox, "starting")
        self.say_held(stable=bool(self.owned))
        self._outbox.arm_in(ASK_AGAIN, ASK_AGAIN_MS)

    def ask_again(self) -> None:
        """What was said may have been said before the peer's worker was there."""
        if self.phase == "starting" and self._peer.alive:
            self._greet()

    def peer_gone(self) -> None:
        """It is dead, or has left."""
        self.lent = False
        self._peer.forget_report()
        self.subject = NOTHING
        if self.phase in QUIET:
            self._break_off()
            self._alone()

    def _alone(self) -> None:
        """A peer that has left has released everything before; of a lost one that must be found out."""
        if self._work.has_stopped_group(self.owned) and not self._peer.has_other_file(self.owned):
            self.take(self.owned, "")
        elif self.owned == ALL:
            self.become("stable")
        elif self._peer.state == "left":
            self.take(ALL, "the other node has left")
        else:
            self.become("waiting")
            self._peer.schedule_recovery()

    # Hearing ---------------------------------------------------------------------------------------------------------

    def heard(self, fields: Mapping[str, str], old: bool) -> None:
        """`old`: from a Heartbeat 3.0.6."""
        self._peer.set_old(old)
        kind = fields.get("t", "")
        if kind == "starting":
            self._peer_starts()
        elif kind == "resource":
            self._resource(fields)
        elif kind == "ask_resources":
            self._ask(fields)
        elif kind == "hb_takeover":
            self._takeover(fields)

    def _peer_starts(self) -> None:
        """Or its worker was restarted: what it had agreed to, it has forgotten."""
        self._peer.on_starting()
        if self.phase in ("asked", "given", "promised"):
            self._outbox.log("notice", "the other node has restarted; aborting the handover of resources")
            self._break_off()
            self.become("stable")
        self.subject = NOTHING
        self.say_held(stable=self.phase == "stable")

    def _resource(self, fields: Mapping[str, str]) -> None:
        if not self._peer.on_report(fields):
            return
        if self.phase == "starting" and self._peer.is_old and not self._peer.stable:
            self._outbox.disarm(ASK_AGAIN)
            self._outbox.arm_in(UNCLAIMED, OLD_PEER_MS)
        elif self.phase == "starting":
            self._settle()
        elif self.phase == "promised" and self._peer.stable and not self._peer.is_old:
            self._outbox.log("warning", "the other node has cancelled its standby request")
            self.stable()
        elif self.phase == "stable":
            self.consider()

    def unclaimed(self) -> None:
        """Neither has become stable: each takes what is at home on it, unless the other claims it or still releases."""
        if self.phase == "starting" and self._peer.hold is not None and self._peer.is_starting:
            self._settle()

    def _settle(self) -> None:
        """The peer has said what it holds: what is at home here is ours, unless the peer has it."""
        self._outbox.disarm(ASK_AGAIN)
        self._outbox.disarm(UNCLAIMED)
        free = LOCAL - seen_from_peer(self._peer.hold or NOTHING)
        self.take(free | self.owned, "both nodes are up")

    def consider(self) -> None:
        """After every change of who holds what."""
        if self.phase != "stable" or self._peer.hold is None or not self._peer.stable or not self._peer.alive:
            return
        theirs = seen_from_peer(self._peer.hold)
        twice = self.owned & theirs
        if "foreign" in twice:
            self._outbox.log(
                "critical", "both nodes hold the groups that prefer the other node; releasing them on this node"
            )
            self.become("giving")
            self.subject = NOTHING
            self.give(FOREIGN)
        elif self._work.has_stopped_group(self.owned) and not self._peer.has_other_file(self.owned):
            self.take(self.owned, "")
        elif LOCAL - self.owned - theirs:
            self.take(self.owned | LOCAL, "no node holds the groups that prefer this node")
        elif "foreign" in self.owned and self._settings.auto_failback and not self.lent:
            self._outbox.arm_in(FAILBACK, SETTLE_MS)

    def fail_back(self) -> None:
        if self.phase == "stable" and "foreign" in self.owned and not self.lent:
            self.go_standby(FOREIGN)

    # Standby ---------------------------------------------------------------------------------------------------------

    def why_not(self) -> str:
        """Why groups cannot change hands now; "" when they can."""
        if not self._peer.alive:
            return "the other node is not up"
        if self.phase != "stable":
            return f"this node is {self.phase}, not stable"
        if not self._peer.stable:
            return "the other node is not stable"
        if self._peer.has_other_file():
            return "the haresources file differs between the nodes: make it identical, then reload both"
        return ""

    def go_standby(self, what: Hold) -> str:
        """Returns why not, or ""."""
        why = self.why_not()
        if why:
            return why
        self.subject = what
        self.become("asked")
        announce(self._outbox, "ask_resources", rsc_hold=word_of(what), info="me")
        self._outbox.arm_in(TRANSFER, ANSWER_MS)
        return ""

    def _ask(self, fields: Mapping[str, str]) -> None:
        what, info = WORDS.get(fields.get("rsc_hold", "")), fields.get("info", "")
        if not what:
            return
        if info == "me":
            self._asked(what)
        elif info == "other" and self.phase == "asked" and what == self.subject:
            self._outbox.arm_in(TRANSFER, TRANSFER_MS)
            self.become("giving")
            self._persist()
            self.give(what)
        elif info == "done" and self.phase == "promised" and what == self.subject:
            self._acquire()
        elif info == "done" and self.phase == "given" and what == self.subject:
            self._peer.on_acquired(seen_from_peer(what))
            self.stable()

    def _asked(self, what: Hold) -> None:
        if self.phase == "asked" and self._settings.node < self._settings.peer:
            return  # both ask at once: the first by name goes on
        if self.phase not in ("stable", "asked") or not self._peer.alive:
            self._outbox.log("notice", f"rejecting the other node's standby request: this node is {self.phase}")
            return
        self.subject = what
        self.become("promised")
        self._persist()  # a restarted worker waits for `done` as well
        announce(self._outbox, "ask_resources", rsc_hold=word_of(what), info="other")
        self._outbox.arm_in(TRANSFER, TRANSFER_MS)

    def _acquire(self) -> None:
        """The peer has released, unless it contradicts itself."""
        wanted = seen_from_peer(self.subject)
        if self._peer.hold is not None and wanted & seen_from_peer(self._peer.hold):
            self._outbox.log(
                "critical", "the other node reports that the handover is complete, but it still holds the groups"
            )
            self.stable()
            return
        self.lent |= "foreign" in wanted
        self.become("taking")
        self.take(self.owned | wanted, "the other node is going into standby")

    def _takeover(self, fields: Mapping[str, str]) -> None:
        what = WORDS.get(fields.get("rsc_hold", ""))
        if what:
            why = self.go_standby(seen_from_peer(what))
            if why:
                self._outbox.log("notice", f"rejecting the other node's takeover request: {why}")

    def overdue(self) -> None:
        """The transfer has taken too long."""
        if self.phase == "asked":
            self._outbox.log(
                "warning", f"cancelling the standby request: the other node did not answer within {ANSWER_MS} ms"
            )
            self.stable()
        elif self.phase in ("given", "promised"):
            self._outbox.log("warning", f"the other node did not complete the handover within {TRANSFER_MS} ms")
            self._peer.forget_report()  # what it said before its work counts no more
            self.stable()

    # Work ------------------------------------------------------------------------------------------------------------

    def take(self, kinds: Hold, why: str) -> None:
        """Start all groups of these kinds that do not run here. Durable first: who is restarted goes on with it."""
        self.become("taking")
        if kinds - self.owned:
            self._outbox.log("notice", f"acquiring {word_of(kinds - self.owned)} resources: {why}")
        self.owned |= kinds
        self._persist()
        groups = self._settings.groups(kinds)
        if self._peer.has_other_file(kinds):
            self._outbox.log(
                "critical",
                "not starting resources: the haresources file differs between the nodes; make it identical, then "
                "reload both",
            )
            groups = tuple(self._work.active(groups))
        self._work.begin(self._work.take(groups), self._taken)

    def resume(self, phase: str, subject: Hold) -> None:
        """Go on with what an earlier life of this worker had agreed on with a Heartbeat 3.0.6."""
        self.subject = subject
        self._peer.set_old(True)
        if phase == "taking":
            self.take(self.owned, "")
            return
        if phase == "giving":
            self.become("giving")
            self.give(subject)
            return
        self.become("given" if phase == "given" else "promised")
        self._outbox.arm_in(TRANSFER, TRANSFER_MS)

    def _taken(self) -> None:
        if self.phase != "taking":
            return  # it leaves now
        if any(state == "failed" for state in self._work.states.values()):
            self._outbox.arm_in(FAILED, FAILED_GROUP_MS)
        if not self._peer.alive:
            self.subject = NOTHING
            self._alone()
            return
        subject = self.subject
        self.stable()
        if subject:
            announce(self._outbox, "ask_resources", rsc_hold=word_of(subject), info="done")

    def group_failed(self) -> None:
        """Some time after a start that failed: let the other node try, or try again here."""
        for kind in (LOCAL, FOREIGN):
            failed = [g for g in self._settings.groups(kind) if self._work.states[g.key] == "failed"]
            if failed and kind <= self.owned:
                self._outbox.arm_in(FAILED, FAILED_GROUP_MS)  # the other kind may have failed too
                why = self.go_standby(kind)
                if why and self.phase in ("stable", "waiting"):
                    self._outbox.log(
                        "warning", f"group {failed[0].key} failed to start; retrying on this node, because {why}"
                    )
                    self.take(self.owned, "")
                return

    def give(self, kinds: Hold) -> None:
        """Release all groups of these kinds that may be active here."""
        self._work.begin(self._work.release(self._settings.groups(kinds)), lambda: self._given(kinds))

    def _given(self, kinds: Hold) -> None:
        if self.phase == "taking":
            return  # the peer is dead, by an operator's word, and everything is taken back
        stuck = self._disown(kinds)
        if self.phase != "giving":
            return  # it leaves now
        if not self._peer.alive:
            self.subject = NOTHING
            self._alone()
        elif stuck or not self.subject:
            self.stable()
        else:
            self.become("given")
            self._persist()  # a restarted worker waits for `done` as well
            self.say_held(stable=False, info="standby")
            announce(self._outbox, "ask_resources", rsc_hold=word_of(self.subject), info="done")

    def _disown(self, kinds: Hold) -> bool:
        """Answer no longer for what was released. True when some of it could not be."""
        stuck = kinds & self._work.active_kinds()
        self.owned -= kinds - stuck
        self._persist()
        return bool(stuck)

    def leave(self, on_left: Callable[[], None]) -> None:
        """Release everything, after what is under way."""
        self.become("leaving")
        self._work.begin(self._work.release(self._settings.groups(ALL)), lambda: self._left(on_left))

    def _left(self, on_left: Callable[[], None]) -> None:
        stuck = self._disown(ALL)
        self.become("left")
        if not stuck:
            self.say_held(stable=False, info="shutdown")
            announce(self._outbox, "shutdone", st="dead")
        on_left()
