# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the calls that the agents have recorded, and describes them so that independent ones may come in any order.

Calls that depend on each other share a lane, and keep their order there. The lanes are sorted by name.

    app           a resource that is not cloned, on all hosts
    db on n1      an instance of a clone
    app probes    the probes of a resource, sorted by host
    fence n2      the calls that switch this target off or on
    a queries     the calls of a device that only read, each once
    alerts        all alerts, sorted
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from itertools import groupby
from pathlib import Path

from tests.twins.scenario import Scenario

PARAMETER = "OCF_RESKEY_"
META = "OCF_RESKEY_CRM_meta_"
HEALTHY = ("0", "8")
SWITCHING = ("off", "on", "reboot")
ALERT_FIELDS = ("node", "rsc", "task", "interval", "rc", "target_rc", "status", "attribute_name", "attribute_value")
VARYING = (
    "*_uuid",
    "*_feature_set",
    "*_version",
    "*_timestamp",
    "*_timestamp_*",
    "*_sequence",
    "*_exec_time",
    "*_nodeid",
)
"""Of these variables, only the presence is compared."""
SLOWEST_MONITOR_S = 5


@dataclass(frozen=True)
class Call:
    began: float
    host: str
    values: dict[str, str]
    """The agent's environment, and kind, subject, action, user, directory and each option_NAME of a fence agent."""
    ended: float | None
    result: str
    """The exit code and any remark, "hangs", or "" if the agent has not ended by itself."""

    @property
    def kind(self) -> str:
        return self.values["kind"]

    @property
    def subject(self) -> str:
        return self.values["subject"]

    @property
    def action(self) -> str:
        if self.values["action"] == "notify":
            return f"{self.values.get(META + 'notify_type')}-{self.values.get(META + 'notify_operation')}"
        return self.values["action"]

    @property
    def target(self) -> str:
        return self.values.get("option_nodename", "")

    @property
    def name(self) -> str:
        """What patterns match: "app start n1", or "power reboot n2" with the target of a fence device."""
        where = {"resource": self.host, "fence": self.target, "alert": self.values.get("CRM_alert_node")}[self.kind]
        return f"{self.subject} {self.action} {where}".strip()

    @property
    def is_recurring(self) -> bool:
        return self.kind == "resource" and self.action in ("monitor", "status")

    @property
    def is_query(self) -> bool:
        return self.kind == "fence" and not (self.target and self.action not in ("status", "stat"))

    def matches(self, patterns: str) -> bool:
        return any(fnmatchcase(self.name, pattern.strip()) for pattern in patterns.split(","))


class CallLog:
    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._ended: dict[str, Call] = {}

    def since(self, moment: float) -> list[Call]:
        """Return the calls that began at or after this Unix time, oldest first."""
        stems = (path.stem for path in self._folder.glob("*.begin"))
        calls = (self._read(stem) for stem in stems if float(stem.split("-")[0]) >= moment)
        return sorted(filter(None, calls), key=lambda call: call.began)

    def of_step(self, moment: float) -> list[Call]:
        """Return the calls since this Unix time, and the monitors that were running then. They may see its fault."""
        calls = self.since(moment - SLOWEST_MONITOR_S)
        return [each for each in calls if each.began >= moment or (each.is_recurring and (each.ended or 0) >= moment)]

    def _read(self, stem: str) -> Call | None:
        """Return None while the agent is still writing the record."""
        if stem in self._ended:
            return self._ended[stem]
        end = self._folder / f"{stem}.end"
        ended, _, result = (end.read_text() if end.exists() else "").strip().partition(" ")
        entries = (self._folder / f"{stem}.begin").read_text(errors="replace").split("\0")
        values = {name: value for name, _, value in (entry.partition("=") for entry in entries[:-1])}
        if "directory" not in values:
            return None
        began, host, _ = stem.split("-")
        call = Call(float(began), host, values, float(ended) if result else None, result)
        if result:
            self._ended[stem] = call
        return call


def notable(calls: Iterable[Call], scenario: Scenario) -> list[Call]:
    """Leave out healthy monitors, a monitor's repeated failure, and repeated or unwanted queries of devices."""
    found: list[Call] = []
    last: dict[tuple[str, str], str] = {}
    for call in calls:
        place = (call.subject, call.host)
        if call.is_query:
            if "queries" not in scenario.show or any(each.name == call.name for each in found):
                continue
        elif call.is_recurring:
            if not call.result or call.result == last.get(place):
                continue
            last[place] = call.result
            if call.result in HEALTHY:
                continue
        elif scenario.repeats and call.kind == "fence" and not call.result and call.name in [c.name for c in found]:
            continue  # whether a retry is under way depends on the moment
        else:
            last.pop(place, None)
        found.append(call)
    return found


def describe(calls: Iterable[Call], scenario: Scenario) -> Iterator[str]:
    """Yield one line for each lane, and below it the scenario's `variables` of each call."""
    lanes: dict[str, list[tuple[str, tuple[str, ...]]]] = defaultdict(list)
    for call in notable(calls, scenario):
        lane, text = {"resource": _resource, "fence": _fence, "alert": _alert}[call.kind](call, scenario)
        lanes[lane].append((text, tuple(_variables(call, scenario.variables))))
    for lane, entries in sorted(lanes.items()):
        is_unordered = lane.endswith((" probes", " queries", "alerts"))
        if scenario.repeats or (is_unordered and lane != "alerts") or (lane == "alerts" and not scenario.show):
            entries = list(dict.fromkeys(entries))
        if is_unordered:
            entries.sort()
        else:  # the stops of a resource that is active on several hosts run in parallel
            runs = groupby(entries, key=lambda entry: entry[0].startswith("stop "))
            entries = [entry for is_stop, run in runs for entry in (sorted(run) if is_stop else run)]
        if lane != "alerts" and not any(variables for _, variables in entries):
            yield f"{lane}: {', '.join(text for text, _ in entries)}"
            continue
        for text, variables in entries:
            yield f"{lane}: {text}"
            yield from (f"    {variable}" for variable in variables)


def monitors(calls: Iterable[Call]) -> dict[str, str]:
    """Return where, at which interval and at which depth the recurring monitors among the calls ran."""
    found: dict[str, set[str]] = defaultdict(set)
    for call in calls:
        if call.is_recurring:
            interval, level = call.values.get(META + "interval"), call.values.get("OCF_CHECK_LEVEL")
            text = call.host + (f" every {interval} ms" if interval else "") + (f" at level {level}" if level else "")
            found[f"monitored {call.subject}"].add(text)
    return {name: ", ".join(sorted(places)) for name, places in found.items()}


def _resource(call: Call, _scenario: Scenario) -> tuple[str, str]:
    own = {name: value for name, value in call.values.items() if not name.startswith((META, PARAMETER + "crm_feat"))}
    rest = _pairs(own, PARAMETER) + _result(call)
    if call.action == "probe":
        return f"{call.subject} probes", call.host + rest
    if META + "clone_max" in call.values:
        return f"{call.subject} on {call.host}", call.action + rest
    return call.subject, f"{call.action} {call.host}{rest}"


def _fence(call: Call, scenario: Scenario) -> tuple[str, str]:
    options = {name: value for name, value in call.values.items() if name != "option_nodename"}
    rest = _pairs(options, "option_") + _result(call)
    if call.is_query:
        return f"{call.subject} queries", call.action + rest
    sender = f" by {call.host}" if "senders" in scenario.show or call.host == call.target else ""
    return f"fence {call.target}", f"{call.subject} {call.action}{sender}{rest}"


def _alert(call: Call, scenario: Scenario) -> tuple[str, str]:
    fields = {name: call.values.get(f"CRM_alert_{name}") for name in (*ALERT_FIELDS, "recipient")}
    if call.action == "fencing":  # alerts/senders compares the exact task and rc, which differ on purpose
        fields |= {"task": None, "rc": "0" if fields["rc"] == "0" else "failed"}
    sender = f" by {call.host}" if "senders" in scenario.show else ""
    return "alerts", call.action + "".join(f" {name}={value}" for name, value in fields.items() if value) + sender


def _pairs(values: dict[str, str], prefix: str) -> str:
    chosen = sorted((name.removeprefix(prefix), value) for name, value in values.items() if name.startswith(prefix))
    return "".join(f" {name}={value}" for name, value in chosen)


def _result(call: Call) -> str:
    return "" if call.result == "0" else f" -> {call.result or 'no result'}"


def _variables(call: Call, patterns: list[str]) -> Iterator[str]:
    """Yield the variables that match a pattern. "ACTION:PATTERN" applies to one action, and "!PATTERN" excludes."""
    wanted = [each.rpartition(":")[2] for each in patterns if each.rpartition(":")[0] in ("", call.action)]
    excluded = [each[1:] for each in wanted if each.startswith("!")]
    for name, value in sorted(call.values.items()):
        if any(fnmatchcase(name, each) for each in wanted) and not any(fnmatchcase(name, each) for each in excluded):
            yield f"{name} is set" if any(fnmatchcase(name, each) for each in VARYING) else f"{name}={value!r}"
