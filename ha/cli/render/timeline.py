# SPDX-License-Identifier: GPL-2.0-or-later
"""The text of `ha timeline`."""

from __future__ import annotations

from ha.cli.render import terminal
from ha.cli.render.terminal import Style, Styled
from ha.client.timeline.events import Kind
from ha.client.timeline.incidents import Incident
from ha.client.timeline.outage import QUALIFIERS, Accuracy, Outage
from ha.client.timeline.outcome import Outcome, State
from ha.client.timeline.reading import Timeline
from ha.client.timeline.titles import title_of
from ha.logd.model import stamp

DETAIL_CHARACTERS = 160
"""An event's detail is truncated to this length in the text output. JSON has the whole text."""

WORDS: dict[Kind, str] = {
    "worker": "worker", "silent": "node silent", "in-doubt": "view in doubt", "loss-seen": "loss seen",
    "proposed": "view proposed", "view-agreed": "view agreed", "dc": "DC elected", "decided": "decided",
    "fencing": "fencing", "fenced": "fenced", "not-fenced": "FENCING FAILED", "stopped": "stopped",
    "start-ordered": "start sent", "started": "started", "failed": "FAILED", "done": "done",
    "connected": "connected", "disconnected": "connection lost", "power-status": "power status",
    "kept": "resources kept", "restarted": "restarted",
}  # fmt: skip
_BEGINNINGS: dict[Accuracy, str] = {
    "measured": "the last sign of life",
    "estimated": "the last sign of life, estimated as token + consensus before corosync's new ring",
    "at-least": "or earlier: these logs do not show the last sign of life",
    "at-most": "or later: this is the last activity in the logs before the nodes went down",
}
_STYLES: dict[State, Style] = {"recovered": "good", "not-recovered": "bad", "unknown": "warning"}


def print_timeline(timeline: Timeline, total: int) -> None:
    """Print each incident, and then which logs were read. `total` also counts the incidents that are not shown."""
    for incident in timeline.incidents:
        _print_incident(incident)
        terminal.line()
    logs = timeline.logs.files
    begins = [log.begins_ms for log in logs if log.begins_ms is not None]
    nodes = sorted({line.node for log in logs for line in log.lines})
    what = "No incident" if not total else "1 incident" if total == 1 else f"{total} incidents"
    whence = f"in the logs of {', '.join(nodes)}, which begin at {stamp(min(begins))}" if begins else "in empty logs"
    terminal.line(f"{what} {whence}" + ("; the last one is shown" if total > len(timeline.incidents) else ""))
    for log in logs:
        if log.unreadable:
            terminal.line(f"{log.name}: skipped lines that are not in logd's format: {log.unreadable}", indent=2)
        if log.is_cut:
            terminal.line(f"{log.name}: only the end of this large file was read", indent=2)
    for each in timeline.logs.unasked:
        terminal.line(each, indent=2)


def _print_incident(incident: Incident) -> None:
    outage, outcome = incident.outage, incident.outcome
    begins_ms = incident.begins_ms if outage is None else outage.begins_ms
    headline = Styled(f"{stamp(begins_ms)}  {_shortened(title_of(incident))}", "bold")
    kept = [f"{node} kept its resources while its peer was not known to be off" for node in outcome.kept_by]
    ending = "; ".join(filter(None, (_ending(outcome, outage), *kept)))
    terminal.line(headline, *(("; ", Styled(ending, _STYLES[outcome.state])) if ending else ()))
    rows = [
        (f"{entry.at_ms - begins_ms:>9} ms", ", ".join(entry.nodes), WORDS[entry.kind], _shortened(entry.detail))
        for entry in incident.entries
    ]
    if outage is not None:
        place = next((n for n, entry in enumerate(incident.entries) if entry.at_ms >= begins_ms), 0)
        rows.insert(place, (f"{0:>9} ms", "", "outage begins", _BEGINNINGS[outage.accuracy]))
    terminal.table((), rows)
    if outage is not None:
        _print_parts(outage)
    for skew in incident.skews:
        terminal.line(
            f"The clock of {skew.slow} is at least {skew.ms} ms behind that of {skew.fast}: the order above is right, "
            "but times of different nodes cannot be compared. Check NTP.",
            indent=2,
        )


def _ending(outcome: Outcome, outage: Outage | None) -> str:
    if outage is not None and outage.duration_ms is not None:
        took = f"{QUALIFIERS[outage.accuracy]}{outage.duration_ms} ms"
        if outage.has_starts:
            return f"recovered after an outage of {took}"
        return f"recovered after {took}, and no resource had to start"
    if outcome.state == "recovered":
        return "recovered" + ("" if outcome.after_ms is None else f" {outcome.after_ms} ms after it was seen")
    if outcome.state == "unknown":
        if outcome.after_ms is not None:
            return "the DC is idle, but logs of release 0.1.0 do not show whether the resources run"
        return "these logs do not show the end of the recovery" if outage is not None else ""
    reasons = [f"fencing of {', '.join(outcome.not_fenced)} failed"] if outcome.not_fenced else []
    if count := outcome.not_running_count:
        more = f" and {count - len(outcome.not_running)} more" if count > len(outcome.not_running) else ""
        reasons.append(f"{', '.join(outcome.not_running)}{more} {'is' if count == 1 else 'are'} down")
    return f"NOT RECOVERED: {'; '.join(reasons)}"


def _print_parts(outage: Outage) -> None:
    totals = outage.totals_ms()
    terminal.line("Where the time went:", indent=2)
    for what, ms in totals.items():
        terminal.line(f"{ms:>9} ms  {what}")
    until = "in all" if outage.duration_ms is not None else "until the last event"
    terminal.line(f"{sum(totals.values()):>9} ms  {until}")


def _shortened(text: str) -> str:
    return text if len(text) <= DETAIL_CHARACTERS else f"{text[:DETAIL_CHARACTERS]} ..."
