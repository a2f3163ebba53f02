# SPDX-License-Identifier: GPL-2.0-or-later
"""View-synchronous multicast: members that go together from one view into the next have delivered the same in it.

1. In a view each ccm numbers what its modules say (one stream per incarnation), delivers it here and casts it to the
   other members. They deliver in that order and acknowledge; what is not acknowledged is cast again.
2. Everybody keeps a cast until its sender says that all members have it: it is stable.
3. Who has promised another view sends and delivers no more. Its Accept says what it has delivered, with the casts that
   it keeps. What its modules say meanwhile waits for the next view.
4. The coordinator gives each member, by a Flush, what others of the same view have delivered and it has not. The member
   delivers that and accepts again. The view is agreed when nobody lacks anything.

So whatever one survivor has delivered is stable, and all have it, or came with its Accept, and all were given it. Where
nothing was under way, a change of view takes not one message more for this.

Nothing here is durable. A ccm that starts anew goes on with what is not stable, and so may deliver twice or leave out;
its modules see their link to it break and transfer their state. docs/internals/cluster-layer.md has the whole contract.

Source: the flush protocol of Isis (Birman, Schiper and Stephenson 1991); "virtual synchrony" and "same view delivery"
as defined by Chockler, Keidar and Vitenberg, "Group communication specifications", 2001.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Mapping

from msgspec import Struct, field

from ha.ccm.core.context import Context
from ha.ccm.msg import MAX_MULTICAST_BYTES, WINDOW, Cast, Casts, CastsTaken, Delivered, Multicast, View
from ha.heartbeat.msg import Deliver, Transmit
from ha.machine import Local, Remote

TIMER = "multicast"
REPEAT_MS, MAX_REPEAT_MS = 250, 4_000
"""heartbeat repairs what the network loses: this is for workers that were replaced. Twice as long each time."""

WINDOW_BYTES = MAX_MULTICAST_BYTES
"""Most that one ccm has cast and that is not stable. Every member keeps that of every other, and its Accept carries it
all: 40 MB in the largest cluster. One that heartbeat refused for its size would let no view be agreed."""

MAX_WAITING, MAX_WAITING_BYTES = 10_000, 32 * 1024 * 1024
"""Messages that wait for a view or for the window; beyond that the newest is dropped, and the log says so."""

MAX_STREAMS = 4_096
"""In one view, where each start of a ccm begins one; beyond that the oldest is forgotten."""


class Stream(Struct):
    """What one ccm has cast in this view: delivered up to `last`, and `kept` of that until it is stable."""

    last: int = 0
    kept: deque[Cast] = field(default_factory=deque)

    @property
    def stable(self) -> int:
        return self.kept[0].number - 1 if self.kept else self.last

    def stabilize(self, stable: int) -> None:
        self.last = max(self.last, stable)  # more than we have: our predecessor took it
        while self.kept and self.kept[0].number <= stable:
            self.kept.popleft()


class Multicaster:
    def __init__(self, context: Context) -> None:
        self.context = context
        self._waiting: deque[tuple[str, Multicast]] = deque()
        self._waiting_bytes = 0
        self._is_dropping = False
        self._begin(None)

    def _begin(self, view: View | None) -> None:
        self._view = view
        self._streams: dict[str, Stream] = {}
        self._taken: dict[str, int] = {}
        """By member that we have cast to: how much it has acknowledged."""
        self._repeat_ms = REPEAT_MS

    def _follow_view(self) -> None:
        if self.context.state.view is not self._view:
            self._begin(self.context.state.view)

    def _open_view(self) -> View | None:
        """The view in which messages flow: the one in force, until another one is promised."""
        self._follow_view()
        view, context = self._view, self.context
        return view if view is not None and context.in_force and context.state.promised == view.id.instance else None

    def _stream(self, incarnation: str) -> Stream:
        if incarnation not in self._streams and len(self._streams) >= MAX_STREAMS:
            del self._streams[next(name for name in self._streams if name != self.context.incarnation)]
        return self._streams.setdefault(incarnation, Stream())

    # Sending ---------------------------------------------------------------------------------------------------------

    def submit(self, from_module: str, message: Multicast) -> None:
        if len(message.body) > MAX_MULTICAST_BYTES:
            size = f"{len(message.body)} bytes, the limit is {MAX_MULTICAST_BYTES}"
            self.context.log("error", f"dropped a multicast of {from_module}: it has {size}")
            return
        is_full = len(self._waiting) >= MAX_WAITING or self._waiting_bytes + len(message.body) > MAX_WAITING_BYTES
        if not is_full:
            self._waiting.append((from_module, message))
            self._waiting_bytes += len(message.body)
        elif not self._is_dropping:
            self.context.log("error", f"the multicast queue is full; dropping messages of {from_module}")
        self._is_dropping = is_full

    def advance(self) -> None:
        """Cast what waits, as far as view and window allow."""
        view = self._open_view() if self._waiting else None
        while view is not None and (casts := self._number_waiting()):
            for node in view.names():
                if node != self.context.node:
                    self._cast_to(node, view, casts)
            self._stabilize_own()
            self.context.arm(TIMER, self._repeat_ms, at_latest=True)  # one that has backed off may still run

    def _number_waiting(self) -> list[Cast]:
        context, own = self.context, self._stream(self.context.incarnation)
        room_bytes = WINDOW_BYTES - sum(len(cast.body) for cast in own.kept)
        casts = []
        while self._waiting and len(self._waiting[0][1].body) <= room_bytes and len(own.kept) < WINDOW:
            from_module, message = self._waiting.popleft()
            self._waiting_bytes -= len(message.body)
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
            self._taken.pop(node, None)  # of an older release: its modules get it as they always did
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

    def taken(self, node: str, message: CastsTaken) -> None:
        view = self._open_view()
        if view is not None and (message.view, message.stream) == (view.id, self.context.incarnation):
            if node in self._taken:
                self._taken[node] = message.last  # less than before, if its ccm has started anew
            self._stabilize_own()

    def fired(self) -> None:
        """Who lacks something is sent all that is not stable; when nobody does, all are told that they may forget."""
        view = self._open_view()
        if view is None:
            return
        own = self._stream(self.context.incarnation)
        for node in [node for node, last in self._taken.items() if last < own.last or not own.kept]:
            self._cast_to(node, view, own.kept)
        if own.kept:
            self._repeat_ms = min(2 * self._repeat_ms, MAX_REPEAT_MS)
            self.context.arm(TIMER, self._repeat_ms)
            self._stabilize_own()

    # Receiving -------------------------------------------------------------------------------------------------------

    def received(self, node: str, message: Casts) -> None:
        """What is of another view, or comes after a gap, is passed over: it is sent again, or flushed, or nobody's."""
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
        """For our Accept; None when we come from no view."""
        assert self._open_view() is None, "more may be delivered yet"
        if self._view is None:
            return None
        last = {name: stream.last for name, stream in self._streams.items()}
        return Delivered(self._view.id, last, tuple(cast for stream in self._streams.values() for cast in stream.kept))

    def flush(self, casts: Iterable[Cast]) -> None:
        """Deliver what the coordinator of the promised view found lacking here."""
        assert self._open_view() is None, "the view is not at its end"
        for cast in casts:
            if cast.number > self._stream(cast.stream).last:
                self._deliver(cast)


def lacking(accounts: Mapping[str, Delivered | None]) -> dict[str, tuple[Cast, ...]]:
    """By member, in order: what others that come from the same view have delivered, and it has not."""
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
