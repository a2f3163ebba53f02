# SPDX-License-Identifier: GPL-2.0-or-later
"""What this node says of itself to the other ccms."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from ha.ccm.core.context import Context
from ha.ccm.msg import Reach, Report
from ha.machine import Everyone, Instant, Remote

RELAY_PAUSE_MS, MAX_RELAY_PAUSE_MS = 20, 4_000
"""Between two messages that only pass on what others say: twice as long each time, until there is a rest."""

REST_MS = 2_000

FLOOD_LIMIT = 8
"""Most reports of others in a message to everybody; where there are more, they take turns."""


class Reporter:
    """`said` is the last broadcast; None when the others may have lost it, or nothing was said yet."""

    def __init__(self, context: Context) -> None:
        self.context = context
        self.said: Reach | None = None
        self.relay_pause_ms = RELAY_PAUSE_MS
        self.relayed_at: Instant = -RELAY_PAUSE_MS
        """When we had nothing new ourselves, and only passed on what others say."""
        self._passed_on: dict[str, list[Report]] = {}
        self._flooded = 0

    def forget_broadcast(self) -> None:
        """Make the next `publish` repeat the report and ask for everyone else's, because messages may be lost."""
        self.said = None

    def refresh(self) -> None:
        """Bring our own report up to date."""
        state = self.context.state
        view = state.view
        old = self.context.links.peers[self.context.node].report
        ages = {} if view is None else {member.node: member.born_on for member in view.members}
        report = Report(
            node=self.context.node,
            incarnation=self.context.incarnation,
            life=state.life,
            boot=state.boot,
            starts=state.starts,
            serial=0 if old is None else old.serial,
            hears=self.context.links.heard(),
            view=None if view is None else view.id,
            quorate=view is not None and view.quorate,
            born_on=ages.get(self.context.node, 0),
            promised=state.promised,
            promise=None if state.promise is None else state.promise.id,
            base=None if state.base is None else state.base.id,
            synchronized=state.synchronized,
            missed=self.context.links.missed(),
            node_list=self.context.node_list.version,
            change=state.change,
            multicasts=True,
        )
        if report != old:
            self.context.links.take_own(replace(report, serial=report.serial + 1))

    def _own(self) -> Reach:
        own = self.context.links.peers[self.context.node].report
        assert own is not None
        return Reach(reports=(own,), ended=tuple(self.context.links.ended.values()))

    def _send(self, node: str, others: Iterable[Report], *, ask: bool = False) -> None:
        own = self._own()
        reach = replace(own, reports=(*own.reports, *map(_in_few_words, others)), ask=ask)
        self.context.send(Remote(node, "ccm"), reach)

    def tell(self, node: str, *, ask: bool = False) -> None:
        """Our report, and all that the node needs from us, whatever it was told before."""
        self._passed_on[node] = self.context.links.relays([node]).get(node, [])
        self._send(node, self._passed_on[node], ask=ask)

    def ask_everyone(self, *, floods: bool = False) -> None:
        """`floods`: with all reports that we have. Who can be heard by nobody who knows what it lacks needs that."""
        self.said = self._own()
        reports = self.context.links.reports().values() if floods else ()
        others = [_in_few_words(report) for report in reports if report.node != self.context.node]
        if len(others) > FLOOD_LIMIT:
            self._flooded += FLOOD_LIMIT
            others = [others[(self._flooded + number) % len(others)] for number in range(FLOOD_LIMIT)]
        reach = replace(self.said, reports=(*self.said.reports, *others), ask=True)
        self.context.send(Everyone("ccm"), reach)

    def publish(self, *, passes_on: bool = False) -> bool:
        """Broadcast what this node has to say, when it has changed; else, if it `passes_on` what others say, give that
        to the nodes that lack it. Whether there was anything."""
        if self.said is None:
            self._passed_on.clear()
            self.ask_everyone()
        elif self._has_own_news():
            # Of nodes that die together nobody needs the reports once everybody has seen it: they wait.
            self.said = self._own()
            self.context.send(Everyone("ccm"), self.said)
        elif passes_on and (news := self._news_of_others()):
            for node, reports in news.items():
                self._send(node, reports)
                self._passed_on[node] += reports
            self._relayed()
        else:
            return False
        return True

    def _has_own_news(self) -> bool:
        return self.said is None or _own_words(self._own()) != _own_words(self.said)

    def _news_of_others(self) -> dict[str, list[Report]]:
        """By listener: what it needs from us and has not had. What it needs no longer is forgotten."""
        links, before = self.context.links, self._passed_on
        self._passed_on, news = {}, {}
        for node, reports in links.relays(links.peers).items():
            had = {report.node: report for report in before.get(node, ())}
            self._passed_on[node] = [report for report in reports if had.get(report.node) == report]
            if len(self._passed_on[node]) < len(reports):
                news[node] = [report for report in reports if had.get(report.node) != report]
        return news

    def pause_ms(self) -> int:
        """How long news that can wait has to, beyond being gathered: while a node comes and goes every other node
        would pass on every word of every other."""
        if self._has_own_news():
            return 0
        return max(self.relayed_at + self.relay_pause_ms - self.context.now, 0)

    def _relayed(self) -> None:
        rested = self.context.now - self.relayed_at > max(2 * self.relay_pause_ms, REST_MS)
        self.relay_pause_ms = RELAY_PAUSE_MS if rested else min(2 * self.relay_pause_ms, MAX_RELAY_PAUSE_MS)
        self.relayed_at = self.context.now

    def can_wait(self) -> bool:
        """Whether there is news, and all of it is that we hear more nodes, or what others say: it harms nobody to hear
        of that somewhat later."""
        if self.said is None:
            return False
        if not self._has_own_news():
            return bool(self._news_of_others())
        own, before = self._own().reports[0], self.said.reports[0]
        grown = set(own.hears) >= set(before.hears)
        same = replace(own, hears=before.hears, missed=before.missed)
        return grown and _own_substance(same) == _own_substance(before)


def _own_substance(report: Report) -> Report:
    """A promise alone is told to the proposer, and to all when there is no rest. Whom the node misses counts, and not
    in which words."""
    return replace(_in_few_words(report), serial=0, promised=0, promise=None)


def _own_words(reach: Reach) -> Reach:
    return replace(reach, reports=(_own_substance(reach.reports[0]),))


def _in_few_words(report: Report) -> Report:
    """As it is passed on: whom the node misses, without the grounds, which it tells its own listeners."""
    return replace(report, missed=dict.fromkeys(report.missed, ""))
