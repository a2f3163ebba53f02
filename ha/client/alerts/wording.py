# SPDX-License-Identifier: GPL-2.0-or-later
"""The text of the messages."""

from __future__ import annotations

import datetime
import hashlib
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Literal

from msgspec.structs import replace

from ha.client.alerts.evidence import Evidence
from ha.client.alerts.model import ALL_NODES, Case, Cause, Notice, State
from ha.client.problems import Problem, error
from ha.client.timeline.incidents import Incident
from ha.client.timeline.outage import QUALIFIERS
from ha.config.name_lists import listed
from ha.lib.escaping import printable
from ha.lib.masking import mask

MAX_IN_TITLE = 3
MAX_HEADLINE_LENGTH = 100
MAX_PROBLEMS = 6
MAX_LINE_LENGTH = 400

Ending = Literal["", "accepted", "unchecked"]
"""Why a warning is over, if it was not repaired."""
_SENTENCE_END = re.compile(r"(?<![.\s])[.!?](?: |$)")
_CLAUSE_END = re.compile(r"[:;] |, (?:so|because|but|which) ")
_THREAT = "the cluster is not ready for the next failure"
_ENDINGS: dict[Ending, str] = {
    "": "the warning has ended",
    "accepted": "the operator has accepted the warning, and its cause remains",
    "unchecked": "the warning can no longer be checked, and its cause may remain",
}


def title(texts: Iterable[str]) -> str:
    return _line(listed(texts, MAX_IN_TITLE))


def headline_of(texts: Iterable[str]) -> str:
    """Return one short sentence for a subject: the beginnings of as many texts as fit, and the number of the others."""
    beginnings = [_beginning(each) for each in dict.fromkeys(texts)]
    for most in range(MAX_IN_TITLE, 1, -1):
        if len(headline := listed(beginnings, most)) <= MAX_HEADLINE_LENGTH:
            return headline
    return listed(beginnings, 1)


def _beginning(text: str) -> str:
    """Return the first sentence of a text. A long one is cut after a clause, or else after a word."""
    sentence = _SENTENCE_END.split(_line(text), maxsplit=1)[0]
    if len(sentence) <= MAX_HEADLINE_LENGTH:
        return sentence
    start = sentence[:MAX_HEADLINE_LENGTH]
    if clause_ends := [each.start() for each in _CLAUSE_END.finditer(start, MAX_HEADLINE_LENGTH // 5)]:
        return start[: clause_ends[-1]]
    return f"{(start.rpartition(' ')[0] or start).rstrip(',')} ..."


def _headline(case: Case) -> str:
    return case.headline or headline_of([case.title])


def notice(state: State, case: Case, errors: Sequence[Problem], evidence: Evidence, news: Sequence[str] = ()) -> Notice:
    """Return a message about a case, which lists `errors` and then the warnings of the status.

    The subject has the `news` of an update, or else the case's headline.
    """
    headline = headline_of(news) if news else _headline(case)
    status, incidents = evidence.status, evidence.incidents_of(case)
    effect = _line("; ".join(_effects(incidents, evidence)))
    duration_ms, duration = _duration(case, incidents, evidence.now_ms) if state == "over" else (None, "")
    if state == "over" and evidence.lost_nodes:
        headline += f" (still offline: {listed(sorted(evidence.lost_nodes))})"
    problems = [*errors, *(each for each in status.problems if each.severity == "warning")]
    omitted = title(news) if title(news) not in (headline, case.title) else ""
    message = _notice(state, case, headline, effect, duration, problems, evidence, omitted)
    return replace(message, duration_ms=duration_ms)


def threat_notice(
    state: State, case: Case, warnings: Sequence[Problem], evidence: Evidence, ending: Ending = ""
) -> Notice:
    """Return a message about a case of readiness, which lists these warnings."""
    headline = f"{_headline(case)} ({ending})" if ending else _headline(case)
    if state != "over":
        return replace(_notice(state, case, headline, _THREAT, "", warnings, evidence), severity="warning")
    age_ms = max(0, evidence.now_ms - case.began_ms)
    message = _notice(state, case, headline, _ENDINGS[ending], f"about {_span(age_ms)}", warnings, evidence)
    return replace(message, severity="warning", duration_ms=age_ms)


def _notice(
    state: State,
    case: Case,
    headline: str,
    effect: str,
    duration: str,
    problems: Sequence[Problem],
    evidence: Evidence,
    news: str = "",
) -> Notice:
    cluster = evidence.status.cluster
    began = datetime.datetime.fromtimestamp(case.began_ms // 1000, datetime.UTC)
    # Of two with one id, that of the status is kept, because it has the reason and the remedy.
    shown = {each.id: each for each in (*map(_failure, case.causes[:MAX_PROBLEMS]), *problems[:MAX_PROBLEMS])}.values()
    lines = [
        f"[{cluster}] {state.upper()}: {headline}", "",
        f"Cause: {case.title}", *([f"New: {news}"] if news else []),
        f"Effect: {effect}", f"Began: {began:%Y-%m-%d %H:%M:%S} UTC",
        *([f"Duration: {duration}"] if duration else []),
        *_problem_lines(problems),
        "", f"Sent by {evidence.node}. For more, run there: ha status; ha timeline --last",
    ]  # fmt: skip
    text = "\n".join(map(_line, lines))
    return Notice(
        text=text, state=state, cluster=cluster, node=evidence.node, id=digest(text, evidence.now_ms),
        incident=incident_id(case, cluster), at_ms=evidence.now_ms, cause=case.title, effect=effect,
        problems=tuple(replace(each, text=_line(each.text), remedy=_line(each.remedy), check=None) for each in shown),
        began_ms=case.began_ms,
    )  # fmt: skip


def incident_id(case: Case, cluster: str) -> str:
    return case.incident or digest(cluster, case.began_ms)


def sample(cluster: str, node: str, now_ms: int) -> Notice:
    """Return the message of `ha alert test`."""
    subject = _line(f"[{cluster}] TEST: a sample alert from {node}")
    text, name = f"{subject}\n\nThis message was sent with `ha alert test`, and needs no action.", digest(node, now_ms)
    return Notice(text=text, state="test", cluster=cluster, node=node, id=name, incident=name, at_ms=now_ms)


def _failure(cause: Cause) -> Problem:
    if cause.subject == ALL_NODES:
        return error("cluster-went-down", (), cause.text)
    if cause.kind == "resource":
        return error("resource-failed", [cause.subject], cause.text)
    return error("node-lost" if cause.kind == "node" else "fencing-failed", [cause.subject], cause.text)


def _effects(incidents: Sequence[Incident], evidence: Evidence) -> Iterator[str]:
    events = [event for incident in incidents for event in incident.events()]
    missing = evidence.missing_resources
    if (peer := evidence.status.unfenced_peer) is not None:
        state = "confirmed as off" if peer.fencing == "disabled" else "fenced"
        verb = "keeps" if peer.keeps_resources else "has no quorum and stops"
        yield f"{peer.node} is not {state} yet, and {evidence.node} {verb} its resources"
    elif not evidence.status.quorum:
        yield "there is no quorum"
    if missing:
        yield f"not running: {listed(missing)}"
    if fenced := [event.subject[0] for event in events if event.kind == "fenced"]:
        yield f"fenced: {listed(fenced)}"
    starts = [event.subject for event in events if event.kind == "started" and event.is_phase]
    for node in dict.fromkeys(node for _, node in starts):
        yield f"started on {node}: {listed(name for name, where in starts if where == node)}"
    if not missing:
        yield "all resources run"


def _duration(case: Case, incidents: Sequence[Incident], now_ms: int) -> tuple[int, str]:
    """Return the outage as `ha timeline` measures it, or the age of the case if this node's log lacks its end."""
    outages = [outage for each in incidents if (outage := each.outage) is not None]
    if not outages or any(each.duration_ms is None for each in outages) or case.errors:
        went_down = [each.begins_ms for each in outages if each.accuracy == "at-most"]
        age_ms = max(0, now_ms - min([case.began_ms, *went_down]))
        return age_ms, f"{'at most' if went_down else 'about'} {_span(age_ms)}"
    total_ms = sum(each.duration_ms or 0 for each in outages)
    accuracy, *others = {each.accuracy for each in outages}
    qualifier = QUALIFIERS["estimated" if others else accuracy]
    return total_ms, qualifier + _span(total_ms)


def _span(ms: int) -> str:
    if ms < 120_000:
        return f"{ms} ms" if ms < 1_000 else f"{ms / 1000:.1f} s"
    hours, minutes = divmod(ms // 60_000, 60)
    return f"{hours} h {minutes} min" if hours else f"{minutes} min"


def _problem_lines(problems: Sequence[Problem]) -> Iterator[str]:
    if problems:
        yield ""
    for each in problems[:MAX_PROBLEMS]:
        yield from (f"{each.severity}: {each.text}", f"  {each.remedy}")
    if len(problems) > MAX_PROBLEMS:
        yield f"and {len(problems) - MAX_PROBLEMS} more"


def _line(text: str) -> str:
    shown = printable(mask(text))
    return shown if len(shown) <= MAX_LINE_LENGTH else f"{shown[:MAX_LINE_LENGTH]} ..."


def digest(text: str, at_ms: int) -> str:
    return hashlib.sha256(f"{at_ms} {text}".encode()).hexdigest()[:16]
