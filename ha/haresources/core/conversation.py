# SPDX-License-Identifier: GPL-2.0-or-later
"""The protocol by which two nodes agree on who holds which groups. The messages are those of Heartbeat 3.0.6.

    startup   both send `starting` and `resource isstable=0`, start their local groups, and send `resource isstable=1`
    standby   A: `ask_resources me`; B: `ask_resources other`; A stops the groups, A: `ask_resources done`;
              B starts them, B: `ask_resources done`
    takeover  A: `hb_takeover`; B goes into standby for those groups
    shutdown  A stops all groups, then sends `resource rsc_hold=none info=shutdown` and `shutdone`

Problem. A group that runs on both nodes is a split brain.

Rule. A node starts a group only if the peer's latest report says that it does not hold it, or the peer has shut down,
or it is known to be dead (`lost_peer`). A group that cannot be stopped is still reported as held, and no `done`
follows.

Heartbeat 3.0.6 reports groups as released before it has stopped them. With such a peer, only `done` or `shutdone`
proves a release. Source: packets between Heartbeat 3.0.6 nodes, and its documentation.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Literal, TypeAlias

from ha.haresources.core.announce import announce
from ha.haresources.core.peer import Peer
from ha.haresources.core.record import RecordFile
from ha.haresources.core.work import Work
from ha.haresources.model.hold import ALL, FOREIGN, LOCAL, NOTHING, WORDS, Hold, seen_from_peer, word_of
from ha.haresources.model.record import Record
from ha.haresources.model.settings import Settings
from ha.lib.machine import Outbox

Phase: TypeAlias = Literal[
    "looking",  # checking which groups run on this node
    "waiting",  # waiting for the peer to appear, or for its recovery
    "starting",  # exchanging reports with the peer
    "stable",
    "asked",  # this node has asked to go into standby
    "giving",  # ... and is stopping the groups
    "given",  # ... and the peer is starting them
    "promised",  # the peer goes into standby and is stopping the groups
    "taking",  # this node is starting groups
    "leaving",
    "left",
]
IDLE_PHASES: tuple[Phase, ...] = ("waiting", "starting", "stable", "asked", "given", "promised")
"""The phases in which no script runs on this node."""
ANSWER_TIMEOUT_MS = 10_000
"""The timeout for the peer's first answer to a standby request, as in Heartbeat 3.0.6."""
HANDOVER_TIMEOUT_MS = 60 * 60_000
"""The timeout for stopping and starting the groups of a handover, as in Heartbeat 3.0.6."""
FAILED_GROUP_MS = 30_000
"""The wait between a failed start and handing the group to the peer, as in Heartbeat 3.0.6."""
FAILBACK_DELAY_MS = 2_000
"""The wait before auto_failback returns the peer's groups to it."""
STARTING_REPEAT_MS = 5_000
"""`starting` is repeated at this interval until the peer answers."""
UNCLAIMED_WAIT_MS = 10_000
"""The wait before unclaimed groups are started while a Heartbeat 3.0.6 is starting too, as it does itself."""
TRANSFER, FAILED, FAILBACK, ASK_AGAIN = "transfer", "failed", "failback", "ask-again"
UNCLAIMED = "unclaimed"


class Conversation:
    """Tracks which groups this node holds, and changes that in agreement with the peer."""

    def __init__(self, outbox: Outbox, settings: Settings, work: Work, peer: Peer, record_file: RecordFile) -> None:
        self._outbox = outbox
        self._settings = settings
        self._work = work
        self._peer = peer
        self._record_file = record_file
        self.phase: Phase = "looking"
        self.owned: Hold = NOTHING
        """The kinds of groups (local, foreign) that this node holds."""
        self.handover: Hold = NOTHING
        """The groups of the current handover, as seen from the node that goes into standby."""
        self.lent = False
        """The peer has handed over its own groups. auto_failback does not return them until the peer has been down."""

    def restore(self, record: Record) -> None:
        self.owned, self.lent = WORDS.get(record.owned, NOTHING), record.lent
        self._peer.restore(record.peer_file)

    def disown_inactive(self) -> None:
        """Stop holding the kinds of groups of which nothing runs on this node."""
        self.owned &= self._work.active_kinds()

    def begin(self) -> None:
        """End the startup check. Groups that could not be stopped count as held."""
        self.owned |= self._work.active_kinds()
        self.set_phase("waiting")

    def _persist(self) -> None:
        waits = self._peer.is_old and self.phase in ("promised", "taking", "giving", "given")
        transfer = (self.phase, word_of(self.handover)) if waits else ("", "none")
        settings = self._settings
        peer_file = self._peer.file_digest or settings.haresources.mark
        record = Record(settings.boot_id, word_of(self.owned), transfer, self.lent, settings.pair_id, peer_file)
        self._record_file.save(record)

    # Reports and phases ----------------------------------------------------------------------------------------------

    def report_held(self, stable: bool, info: str = "") -> None:
        """Report to the peer which groups this node holds."""
        fields = {"rsc_hold": word_of(self.owned), "rtype": "full", "isstable": "1" if stable else "0"}
        fields["result"] = self._settings.haresources.mark
        announce(self._outbox, "resource", **fields, **({"info": info} if info else {}))

    def set_phase(self, phase: Phase) -> None:
        if phase != self.phase:
            self._outbox.log("info", f"{self.phase} => {phase}")
            self.phase = phase

    def _become_stable(self) -> None:
        """Enter the phase "stable": save and report what this node holds, and check whether anything must change."""
        self.handover = NOTHING
        self._outbox.disarm(TRANSFER)
        self.set_phase("stable")
        self._persist()
        self.report_held(stable=True)
        self.reconcile()

    # The peer comes and goes -----------------------------------------------------------------------------------------

    def on_peer_up(self) -> None:
        """Start the exchange of reports with a peer that has come up."""
        if self.handover and self._peer.is_old:
            return  # the local heartbeat restarted unnoticed by the peer, so the handover continues
        self._peer.on_joined()
        if self.phase in IDLE_PHASES:
            self._abort_handover()
            self.set_phase("starting")
            self._send_starting()
        else:
            self.handover = NOTHING  # the scripts continue, but no longer as part of a handover

    def _abort_handover(self) -> None:
        """Abort the current handover, whose messages a restart may have lost. `reconcile` finds any released groups."""
        self.handover = NOTHING
        self._persist()  # so that a restarted worker does not resume the handover
        self._outbox.disarm(TRANSFER)
        self._outbox.disarm(UNCLAIMED)

    def _send_starting(self) -> None:
        announce(self._outbox, "starting")
        self.report_held(stable=bool(self.owned))
        self._outbox.arm_in(ASK_AGAIN, STARTING_REPEAT_MS)

    def repeat_starting(self) -> None:
        """Repeat `starting`, which may have been sent before the peer's worker was listening."""
        if self.phase == "starting" and self._peer.alive:
            self._send_starting()

    def on_peer_gone(self) -> None:
        """Handle the loss or the clean shutdown of the peer."""
        self.lent = False
        self._peer.forget_report()
        self.handover = NOTHING
        if self.phase in IDLE_PHASES:
            self._abort_handover()
            self._continue_alone()

    def _continue_alone(self) -> None:
        """Continue without the peer: take its groups at once after a clean shutdown, and start recovery
        after a loss.
        """
        if self._work.has_stopped_group(self.owned) and not self._peer.has_other_file(self.owned):
            self.take(self.owned, "")
        elif self.owned == ALL:
            self.set_phase("stable")
        elif self._peer.state == "left":
            self.take(ALL, "the other node has left")
        else:
            self.set_phase("waiting")
            self._peer.schedule_recovery()

    # Messages from the peer ------------------------------------------------------------------------------------------

    def on_message(self, fields: Mapping[str, str], old: bool) -> None:
        """Handle a protocol message from the peer. `old` is True if it came from a Heartbeat 3.0.6."""
        self._peer.set_old(old)
        kind = fields.get("t", "")
        if kind == "starting":
            self._on_starting()
        elif kind == "resource":
            self._on_report(fields)
        elif kind == "ask_resources":
            self._on_ask_resources(fields)
        elif kind == "hb_takeover":
            self._on_takeover_request(fields)

    def _on_starting(self) -> None:
        """Answer `starting`. The peer's worker may have restarted, so any handover is aborted."""
        self._peer.on_starting()
        if self.phase in ("asked", "given", "promised"):
            self._outbox.log("notice", "the other node has restarted; aborting the handover of resources")
            self._abort_handover()
            self.set_phase("stable")
        self.handover = NOTHING
        self.report_held(stable=self.phase == "stable")

    def _on_report(self, fields: Mapping[str, str]) -> None:
        if not self._peer.on_report(fields):
            return
        if self.phase == "starting" and self._peer.is_old and not self._peer.stable:
            self._outbox.disarm(ASK_AGAIN)
            self._outbox.arm_in(UNCLAIMED, UNCLAIMED_WAIT_MS)
        elif self.phase == "starting":
            self._finish_startup()
        elif self.phase == "promised" and self._peer.stable and not self._peer.is_old:
            self._outbox.log("warning", "the other node has cancelled its standby request")
            self._become_stable()
        elif self.phase == "stable":
            self.reconcile()

    def on_unclaimed_timeout(self) -> None:
        """Start the unclaimed local groups after a starting Heartbeat 3.0.6 has failed to become stable in time."""
        if self.phase == "starting" and self._peer.hold is not None and self._peer.is_starting:
            self._finish_startup()

    def _finish_startup(self) -> None:
        """Finish the startup: start the local groups, unless the peer has reported that it holds them."""
        self._outbox.disarm(ASK_AGAIN)
        self._outbox.disarm(UNCLAIMED)
        free = LOCAL - seen_from_peer(self._peer.hold or NOTHING)
        self.take(free | self.owned, "both nodes are up")

    def reconcile(self) -> None:
        """Compare what both stable nodes hold, and act on groups that are held twice, stopped, unclaimed or due for
        failback.
        """
        if self.phase != "stable" or self._peer.hold is None or not self._peer.stable or not self._peer.alive:
            return
        theirs = seen_from_peer(self._peer.hold)
        twice = self.owned & theirs
        if "foreign" in twice:
            self._outbox.log(
                "critical", "both nodes hold the groups that prefer the other node; releasing them on this node"
            )
            self.set_phase("giving")
            self.handover = NOTHING
            self.release(FOREIGN)
        elif self._work.has_stopped_group(self.owned) and not self._peer.has_other_file(self.owned):
            self.take(self.owned, "")
        elif LOCAL - self.owned - theirs:
            self.take(self.owned | LOCAL, "no node holds the groups that prefer this node")
        elif "foreign" in self.owned and self._settings.auto_failback and not self.lent:
            self._outbox.arm_in(FAILBACK, FAILBACK_DELAY_MS)

    def fail_back(self) -> None:
        if self.phase == "stable" and "foreign" in self.owned and not self.lent:
            self.go_standby(FOREIGN)

    # Standby ---------------------------------------------------------------------------------------------------------

    def handover_obstacle(self) -> str:
        """Return the reason why groups cannot be handed over now, or "" if they can."""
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
        """Ask the peer to take these groups. Return the reason why that is impossible now, or ""."""
        why = self.handover_obstacle()
        if why:
            return why
        self.handover = what
        self.set_phase("asked")
        announce(self._outbox, "ask_resources", rsc_hold=word_of(what), info="me")
        self._outbox.arm_in(TRANSFER, ANSWER_TIMEOUT_MS)
        return ""

    def _on_ask_resources(self, fields: Mapping[str, str]) -> None:
        """Handle the next `ask_resources` message of a handover."""
        what, info = WORDS.get(fields.get("rsc_hold", "")), fields.get("info", "")
        if not what:
            return
        if info == "me":
            self._on_standby_request(what)
        elif info == "other" and self.phase == "asked" and what == self.handover:
            self._outbox.arm_in(TRANSFER, HANDOVER_TIMEOUT_MS)
            self.set_phase("giving")
            self._persist()
            self.release(what)
        elif info == "done" and self.phase == "promised" and what == self.handover:
            self._acquire()
        elif info == "done" and self.phase == "given" and what == self.handover:
            self._peer.on_acquired(seen_from_peer(what))
            self._become_stable()

    def _on_standby_request(self, what: Hold) -> None:
        """Accept the peer's standby request, unless this node is busy."""
        if self.phase == "asked" and self._settings.node < self._settings.peer:
            return  # both nodes ask at once: the one whose name sorts first wins
        if self.phase not in ("stable", "asked") or not self._peer.alive:
            self._outbox.log("notice", f"rejecting the other node's standby request: this node is {self.phase}")
            return
        self.handover = what
        self.set_phase("promised")
        self._persist()  # a restarted worker waits for `done` as well
        announce(self._outbox, "ask_resources", rsc_hold=word_of(what), info="other")
        self._outbox.arm_in(TRANSFER, HANDOVER_TIMEOUT_MS)

    def _acquire(self) -> None:
        """Start the groups that the peer has released, unless its latest report says that it still holds them."""
        wanted = seen_from_peer(self.handover)
        if self._peer.hold is not None and wanted & seen_from_peer(self._peer.hold):
            self._outbox.log(
                "critical", "the other node reports that the handover is complete, but it still holds the groups"
            )
            self._become_stable()
            return
        self.lent |= "foreign" in wanted
        self.set_phase("taking")
        self.take(self.owned | wanted, "the other node is going into standby")

    def _on_takeover_request(self, fields: Mapping[str, str]) -> None:
        what = WORDS.get(fields.get("rsc_hold", ""))
        if what:
            why = self.go_standby(seen_from_peer(what))
            if why:
                self._outbox.log("notice", f"rejecting the other node's takeover request: {why}")

    def on_handover_timeout(self) -> None:
        """Abort a handover that has timed out."""
        if self.phase == "asked":
            self._outbox.log(
                "warning",
                f"cancelling the standby request: the other node did not answer within {ANSWER_TIMEOUT_MS} ms",
            )
            self._become_stable()
        elif self.phase in ("given", "promised"):
            self._outbox.log("warning", f"the other node did not complete the handover within {HANDOVER_TIMEOUT_MS} ms")
            self._peer.forget_report()  # its report from before the handover is outdated
            self._become_stable()

    # Work ------------------------------------------------------------------------------------------------------------

    def take(self, kinds: Hold, why: str) -> None:
        """Hold the groups of these kinds and start those that do not run.

        This is saved first, so a restart continues it.
        """
        self.set_phase("taking")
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
        self._work.begin(self._work.take(groups), self._on_acquired)

    def resume(self, phase: str, handover: Hold) -> None:
        """Continue a handover with a Heartbeat 3.0.6 that the previous worker had begun."""
        self.handover = handover
        self._peer.set_old(True)
        if phase == "taking":
            self.take(self.owned, "")
            return
        if phase == "giving":
            self.set_phase("giving")
            self.release(handover)
            return
        self.set_phase("given" if phase == "given" else "promised")
        self._outbox.arm_in(TRANSFER, HANDOVER_TIMEOUT_MS)

    def _on_acquired(self) -> None:
        """Continue after the starts have finished: complete the handover, and schedule a retry if a group
        has failed.
        """
        if self.phase != "taking":
            return  # this node is shutting down
        if any(state == "failed" for state in self._work.states.values()):
            self._outbox.arm_in(FAILED, FAILED_GROUP_MS)
        if not self._peer.alive:
            self.handover = NOTHING
            self._continue_alone()
            return
        handover = self.handover
        self._become_stable()
        if handover:
            announce(self._outbox, "ask_resources", rsc_hold=word_of(handover), info="done")

    def retry_failed_group(self) -> None:
        """Hand a group that has failed to start over to the peer, or retry it here if that is impossible."""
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

    def release(self, kinds: Hold) -> None:
        """Stop all groups of these kinds that may be active on this node."""
        self._work.begin(self._work.release(self._settings.groups(kinds)), lambda: self._on_released(kinds))

    def _on_released(self, kinds: Hold) -> None:
        """Continue after the stops have finished: tell the peer to start the groups, unless a stop has failed."""
        if self.phase == "taking":
            return  # an operator has confirmed the peer dead, so all groups are being started again
        stuck = self._disown(kinds)
        if self.phase != "giving":
            return  # this node is shutting down
        if not self._peer.alive:
            self.handover = NOTHING
            self._continue_alone()
        elif stuck or not self.handover:
            self._become_stable()
        else:
            self.set_phase("given")
            self._persist()  # a restarted worker waits for `done` as well
            self.report_held(stable=False, info="standby")
            announce(self._outbox, "ask_resources", rsc_hold=word_of(self.handover), info="done")

    def _disown(self, kinds: Hold) -> bool:
        """Stop holding those of these kinds that are stopped. Return True if a group could not be stopped."""
        stuck = kinds & self._work.active_kinds()
        self.owned -= kinds - stuck
        self._persist()
        return bool(stuck)

    def leave(self, on_left: Callable[[], None]) -> None:
        """Stop all groups once the current scripts have finished, inform the peer, and call `on_left`."""
        self.set_phase("leaving")
        self._work.begin(self._work.release(self._settings.groups(ALL)), lambda: self._on_left(on_left))

    def _on_left(self, on_left: Callable[[], None]) -> None:
        stuck = self._disown(ALL)
        self.set_phase("left")
        if not stuck:
            self.report_held(stable=False, info="shutdown")
            announce(self._outbox, "shutdone", st="dead")
        on_left()
