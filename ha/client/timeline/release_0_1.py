# SPDX-License-Identifier: GPL-2.0-or-later
"""The reader for logs of release 0.1.0, whose lines carry no events: it derives the events from their sentences.

These patterns are frozen. Nothing else may parse a sentence of the log.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from msgspec.structs import replace

from ha.client.source.log_lines import LogLine
from ha.lib import log_events as logged
from ha.lib.log_events import LogEvent

_Match = re.Match[str]


class WorkerReplaced(logged.WorkerReady, frozen=True):
    """A worker is ready with a new pid. Release 0.1.0 logged nothing else when one had crashed."""


def _names(text: str) -> tuple[str, ...]:
    return tuple(text.split(", "))


def _operation(match: _Match) -> LogEvent:
    return logged.OperationFinished(match[2], match[1], 0, match[3], int(match[4]), int(match[5]))


_NUMBER = r"(\d{1,15})"
_FORMS: tuple[tuple[str, str, Callable[[_Match], LogEvent]], ...] = (
    ("heartbeat", r"node (\S+): (\S+) => dead(?:: (.*))?",
     lambda m: logged.NodeDead(m[1], was_up=m[2] != "init", shut_down="it said goodbye" in (m[3] or ""))),
    ("ccm", rf"view {_NUMBER} is in doubt: .* lost", lambda m: logged.ViewInDoubt(int(m[1]))),
    ("ccm", rf"view {_NUMBER} proposed: (.*)", lambda m: logged.ViewProposed(int(m[1]), _names(m[2]))),
    ("ccm", rf"(?:no view|view \d+ \(.*?\)) => view {_NUMBER} \((.*?)\).*",
     lambda m: logged.ViewAgreed(int(m[1]), _names(m[2]))),
    ("ccm", r"member => evicted: .*", lambda m: logged.Evicted()),
    ("ccm", r"node (\S+) is down: fencing confirmed", lambda m: logged.NodeFenced(m[1])),
    ("crmd", rf"state \S+ => S_INTEGRATION: DC of view {_NUMBER}", lambda m: logged.DcElected(int(m[1]))),
    ("crmd", r"(\S+) is fenced: .*", lambda m: logged.NodeFenced(m[1])),
    ("crmd", r"fencing (\S+) failed: .*", lambda m: logged.FencingFailed(m[1])),
    ("stonithd", r"(?:off|reboot) of (\S+) is asked for by .*", lambda m: logged.FencingRequested(m[1])),
    ("stonithd", r"(?:off|reboot) of (\S+) confirmed by .*", lambda m: logged.NodeFenced(m[1])),
    ("lrmd", rf"(start|promote|stop|demote) of (\S+): ([a-z ]+), rc (-?\d{{1,9}})(?: \(.*\))?, {_NUMBER} ms",
     _operation),
    ("rmd", rf"(\S+) \(pid {_NUMBER}\) is hung: .*", lambda m: logged.WorkerFailed(m[1], int(m[2]))),
    ("rmd", r"(\S+) (?:is not started:|cannot start:|was restarted more than) .*",
     lambda m: logged.WorkerFailed(m[1], 0)),
    ("rmd", r"reset of this node: .*", lambda m: logged.NodeResetting()),
    ("apphbd", rf"rmd \(pid {_NUMBER}\): .*: apphbd replaces it", lambda m: logged.WorkerFailed("rmd", int(m[1]))),
    ("apphbd", r"self-fencing: (?:no quorum, resources are|the watchdog has not) .*", lambda m: logged.NodeResetting()),
)  # fmt: skip
_PATTERNS = [(module, re.compile(pattern), make) for module, pattern, make in _FORMS]
_READY = re.compile(rf"(\S+) \(pid {_NUMBER}\) ready after \d+ ms")
_PHASE = re.compile(rf"timeline ([a-z-]{{1,20}}) {_NUMBER}: (.*)")
_PHASE_FORMS: tuple[tuple[str, str, Callable[[int, _Match], LogEvent]], ...] = (
    ("loss-seen", r"(\S+) (\S+) on (\S+) gave rc .*",
     lambda at, m: logged.RecoveryResourceFailed(at, m[1], m[2], m[3])),
    ("loss-seen", r"([^(]+?)(?: \(.*)?", lambda at, m: logged.RecoveryNodesLost(at, _names(m[1]))),
    ("view-agreed", rf"{_NUMBER}: (.*?)(?: \(no quorum\))?",
     lambda at, m: logged.RecoveryView(at, int(m[1]), _names(m[2]))),
    ("decided", rf"generation {_NUMBER} .*", lambda at, m: logged.RecoveryDecided(at, int(m[1]), has_work=True)),
    ("fencing", r"(?:off|reboot) (\S+)", lambda at, m: logged.RecoveryFencing(at, m[1])),
    ("fenced", r"\w+ (\S+) .*", lambda at, m: logged.RecoveryFenced(at, m[1])),
    ("start-ordered", r"(\S+) on (\S+)", lambda at, m: logged.RecoveryStartSent(at, m[1], m[2])),
    ("started", r"(\S+) on (\S+)", lambda at, m: logged.RecoveryStarted(at, m[1], m[2])),
    ("done", r".*", lambda at, m: logged.RecoveryDone(at, m[0], True, (), None)),
)  # fmt: skip

PHASE_MARK = b"timeline "
"""Every recovery phase line of release 0.1.0 contains this text."""


def with_events(lines: Sequence[LogLine]) -> list[LogLine]:
    """Return the lines, with events added to those that release 0.1.0 wrote.

    A process that logged any event belongs to a later release, so its sentences are not parsed.
    """
    later = {line.process for line in lines if line.event is not None}
    reader = _Reader()
    return [line if line.process in later else reader.read(line) for line in lines]


class _Reader:
    def __init__(self) -> None:
        self._pids: dict[tuple[str, int, str], int] = {}
        """The last pid of each worker, by node, pid of rmd and name."""
        self._without_quorum: set[str] = set()

    def read(self, line: LogLine) -> LogLine:
        if line.module == "crmd" and (match := _PHASE.fullmatch(line.text)):
            return self._phase(line, match[1], int(match[2]), match[3])
        if line.module == "rmd" and (match := _READY.fullmatch(line.text)):
            return replace(line, event=self._ready(line, match[1], int(match[2])))
        for module, pattern, make in _PATTERNS:
            if module == line.module and (match := pattern.fullmatch(line.text)):
                event = make(match)
                # That sentence went on to list survivors as lost.
                text = f"view {event.view} is in doubt" if isinstance(event, logged.ViewInDoubt) else line.text
                return replace(line, event=event, text=text)
        return line

    def _ready(self, line: LogLine, worker: str, pid: int) -> LogEvent:
        place = (line.node, line.pid, worker)
        before, self._pids[place] = self._pids.get(place, pid), pid
        is_replaced = before != pid and worker not in ("pengine", "tengine")  # these two run on the DC only
        return (WorkerReplaced if is_replaced else logged.WorkerReady)(worker, pid)

    def _phase(self, line: LogLine, what: str, at_ms: int, detail: str) -> LogLine:
        found = (
            make(at_ms, match)
            for name, pattern, make in _PHASE_FORMS
            if name == what and (match := re.fullmatch(pattern, detail))
        )
        event = next(found, None)
        if isinstance(event, logged.RecoveryView) and detail.endswith(" (no quorum)"):
            self._without_quorum.add(line.node)
        elif isinstance(event, logged.RecoveryView | logged.RecoveryFenced):  # one of two gains quorum by fencing
            self._without_quorum.discard(line.node)
        elif isinstance(event, logged.RecoveryDone):
            event = replace(event, quorate=line.node not in self._without_quorum)
        return replace(line, event=event, text=detail)
