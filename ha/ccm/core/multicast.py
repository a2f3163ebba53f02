# SPDX-License-Identifier: GPL-2.0-or-later
"""View-synchronous multicast between the workers of all members.

Problem. A sender may crash after its message has reached only some members, and their replicated state would diverge.

Rule. Members that move together from one view to the next have delivered the same messages in the old one.

1. Each ccm numbers its workers' messages in one stream per run, delivers them locally and sends them as *casts* to the
   other members. These deliver in order and acknowledge. A member that stays silent may only be slow, so it is sent
   just the last cast again. The others are resent if its answer shows that it lacks them.
2. Every member keeps a cast until its sender reports that all members have it. It is then *stable*.
3. A member that has promised another view stops sending and delivering. Its Accept lists what it has delivered and
   carries its unstable casts. New messages wait for the next view.
4. The coordinator sends each member a Flush with the casts that others from the same view have delivered and it has
   not. The member delivers them and accepts again. The view is installed when no member lacks any.

So a cast that one survivor has delivered was either stable or flushed to all. With no casts in flight, a view change
needs no extra message.

Nothing here is durable. A restarted ccm continues with the unstable casts, so it may duplicate or skip some. Its
workers see their connection break, and transfer their state. docs/internals/cluster-layer.md has the full contract.

Sources: the flush protocol of Isis (Birman, Schiper and Stephenson 1991); "virtual synchrony" and "same view delivery"
as defined by Chockler, Keidar and Vitenberg, "Group communication specifications", 2001.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Mapping

from msgspec import Struct, field

from ha.ccm.core.context import Context
from ha.ccm.core.multicast_queue import MulticastQueue
from ha.ccm.msg import MAX_MULTICAST_BYTES, WINDOW, Cast, Casts, CastsTaken, Delivered, Multicast, View
from ha.heartbeat.msg import Deliver, Transmit
from ha.ipc.cluster_size import size_factor
from ha.lib.machine import Local, Remote

TIMER = "multicast"
REPEAT_MS, MAX_REPEAT_MS = 250, 4_000
"""The first and the longest delay before casts are resent to a restarted worker. heartbeat repairs network loss."""

WINDOW_BYTES = MAX_MULTICAST_BYTES
"""The most bytes of unstable casts that one ccm may have.

An Accept carries those of all members, 40 MB in the largest cluster. If it exceeded heartbeat's size limit, no view
could be agreed.
"""

MAX_STREAMS = 4_096
"""The most streams kept in one view; each start of a ccm adds one. Beyond it the oldest is forgotten."""


class Stream(Struct):
    """The casts of one ccm run in this view: `last` is the last one delivered, and `kept` are the unstable ones."""

    last: int = 0
    kept: deque[Cast] = field(default_factory=deque)

    @property
    def stable(self) -> int:
        return self.kept[0].number - 1 if self.kept else self.last

    def stabilize(self, stable: int) -> None:
        self.last = max(self.last, stable)  # may skip casts that our previous run delivered
        while self.kept and self.kept[0].number <= stable:
            self.kept.popleft()


class Multicaster:
    def __init__(self, context: Context) -> None:
        self.context = context
        self._waiting = MulticastQueue(context)
        self._begin(None)

    def _begin(self, view: View | None) -> None:
        self._view = view
        self._streams: dict[str, Stream] = {}
        self._taken: dict[str, int] = {}
        """By member, the number of our last cast that it has acknowledged."""
        self._probed: dict[str, int] = {}
        """By member, the number of the cast that was sent again to find out whether it lacks any."""
        self._repeat_ms = REPEAT_MS

    def _follow_view(self) -> None:
        if self.context.state.view is not self._view:
            self._begin(self.context.state.view)

    def _open_view(self) -> View | None:
        """Return the view in which messages may be sent and delivered: the installed one, until another is promised."""
        self._follow_view()
        view, context = self._view, self.context
        return (
            view if view is not None and context.is_installed and context.state.promised == view.id.instance else None
        )

    def _stream(self, incarnation: str) -> Stream:
        if incarnation not in self._streams and len(self._streams) >= MAX_STREAMS:
            del self._streams[next(name for name in self._streams if name != self.context.incarnation)]
        return self._streams.setdefault(incarnation, Stream())

    # Sending ---------------------------------------------------------------------------------------------------------

    def submit(self, from_module: str, message: Multicast) -> None:
        self._waiting.submit(from_module, message)

    def advance(self) -> None:
        """Send waiting messages, as far as the view and the send window allow."""
        view = self._open_view() if self._waiting else None
        while view is not None and (casts := self._number_waiting()):
            for node in view.names():
                if node != self.context.node:
                    self._cast_to(node, view, casts)
            self._stabilize_own()
            self.context.arm(TIMER, self._delay_ms(view), at_latest=True)  # it may still be armed with a longer delay

    def _delay_ms(self, view: View) -> int:
        return min(self._repeat_ms * size_factor(len(view.members)), MAX_REPEAT_MS)

    def _number_waiting(self) -> list[Cast]:
        context, own = self.context, self._stream(self.context.incarnation)
        room_bytes = WINDOW_BYTES - sum(len(cast.body) for cast in own.kept)
        casts = []
        while len(own.kept) < WINDOW and (taken := self._waiting.take(room_bytes)):
            from_module, message = taken
            room_bytes -= len(message.body)
            casts.append(
                Cast(context.node, context.incarnation, own.last + 1, from_module, message.to_module, message.body)
            )
            self._deliver(casts[-1])
        return casts

    def _cast_to(self, node: str, view: View, casts: Iterable[Cast]) -> None:
        context, stable = self.context, self._stream(self.context.incarnation).stable
        peer = context.links.peers.get(node)
        if peer is not None and peer.report is not None and not peer.report.multicasts:
            self._taken.pop(node, None)  # an older release without multicast: send plain messages
            for cast in casts:
                context.send(Local("heartbeat"), Transmit(to_node=node, to_module=cast.to_module, body=cast.body))
            return
        self._taken.setdefault(node, stable)
        message = Casts(view=view.id, stream=context.incarnation, stable=stable, casts=tuple(casts))
        context.send(Remote(node, "ccm"), message)

    def _stabilize_own(self) -> None:
        own = self._stream(self.context.incarnation)
        own.stabilize(min([own.last, *self._taken.values()]))
        if not own.kept:
            self._repeat_ms = REPEAT_MS

    def on_acknowledged(self, node: str, message: CastsTaken) -> None:
        """Record what a member has delivered, and resend what it lacks if this answers a probe.

        Messages arrive in order, so an acknowledgement without progress means that the member has skipped a cast.
        """
        view = self._open_view()
        if view is None or (message.view, message.stream) != (view.id, self.context.incarnation):
            return
        if node in self._taken:
            has_progressed = message.last > self._taken[node]
            self._taken[node] = message.last  # may decrease, if its ccm has restarted
            if not has_progressed and message.last < self._probed.pop(node, 0):
                kept = self._stream(self.context.incarnation).kept
                self._cast_to(node, view, [cast for cast in kept if cast.number > message.last])
        self._stabilize_own()

    def on_timer(self) -> None:
        """Send the last cast again to the members that have not acknowledged it.

        If all casts are stable, notify the members so they drop them.
        """
        view = self._open_view()
        if view is None:
            return
        own = self._stream(self.context.incarnation)
        if not own.kept:
            for node in list(self._taken):
                self._cast_to(node, view, ())
            return
        for node in [node for node, last in self._taken.items() if last < own.last]:
            self._probed[node] = own.last
            self._cast_to(node, view, [own.kept[-1]])
        self._repeat_ms = min(2 * self._repeat_ms, MAX_REPEAT_MS)
        self.context.arm(TIMER, self._delay_ms(view))
        self._stabilize_own()

    # Receiving -------------------------------------------------------------------------------------------------------

    def on_casts(self, node: str, message: Casts) -> None:
        """Deliver a member's casts in order, and acknowledge them.

        Casts of another view or after a gap are skipped. They will be resent or flushed, or no survivor has them.
        """
        view = self._open_view()
        if view is None or message.view != view.id:
            return
        stream = self._stream(message.stream)
        stream.stabilize(message.stable)
        for cast in message.casts:
            is_next = (cast.node, cast.stream, cast.number) == (node, message.stream, stream.last + 1)
            if is_next and len(stream.kept) < WINDOW:
                self._deliver(cast)
        if message.casts:
            taken = CastsTaken(view=view.id, stream=message.stream, last=stream.last)
            self.context.send(Remote(node, "ccm"), taken)

    def _deliver(self, cast: Cast) -> None:
        stream = self._stream(cast.stream)
        assert cast.number > stream.last
        stream.last = cast.number
        stream.kept.append(cast)
        if Local(cast.to_module) in self.context.subscribers:
            message = Deliver(from_node=cast.node, from_module=cast.from_module, body=cast.body)
            self.context.send(Local(cast.to_module), message)

    # The end of a view -----------------------------------------------------------------------------------------------

    def delivered(self) -> Delivered | None:
        """Return what this node has delivered in the ending view, for its Accept. Return None if it had no view."""
        assert self._open_view() is None, "more may be delivered yet"
        if self._view is None:
            return None
        last = {name: stream.last for name, stream in self._streams.items()}
        return Delivered(self._view.id, last, tuple(cast for stream in self._streams.values() for cast in stream.kept))

    def flush(self, casts: Iterable[Cast]) -> None:
        """Deliver the casts that the coordinator of the promised view found missing on this node."""
        assert self._open_view() is None, "the view is not at its end"
        for cast in casts:
            if cast.number > self._stream(cast.stream).last:
                self._deliver(cast)


def lacking(accounts: Mapping[str, Delivered | None]) -> dict[str, tuple[Cast, ...]]:
    """Return, for each member, the casts that others from the same view have delivered and it has not, in order."""
    known = {node: account for node, account in accounts.items() if account is not None}
    kept = {(account.view, cast.stream, cast.number): cast for account in known.values() for cast in account.kept}
    ordered = sorted(kept)
    lacks = {
        node: tuple(
            kept[view, stream, number]
            for view, stream, number in ordered
            if view == account.view and number > account.last.get(stream, 0)
        )
        for node, account in known.items()
    }
    return {node: casts for node, casts in lacks.items() if casts}
