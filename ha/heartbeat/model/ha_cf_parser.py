# SPDX-License-Identifier: GPL-2.0-or-later
"""Reading ha.cf: every line through the table of directives, then the checks that concern the whole file."""

from __future__ import annotations

import re
from collections.abc import Iterator

from msgspec.structs import replace

from ha.heartbeat.model.directives import DIRECTIVES, REPLACED_ON_COROSYNC, Directive, Draft
from ha.heartbeat.model.ha_cf import MAX_HA_CF_BYTES, PROFILES, HaCf, HaCfError, Times
from ha.lib.errors import Error, remedy_of
from ha.lib.saved_text import ConfigError

SAFE_INITDEAD_MS = 10_000  # below this a node that is slow to boot may be taken for dead
HEARTBEAT_DEADTIME_MS = 30_000  # the default of Heartbeat 3.0.6
UNSUPPORTED_MEDIA = ("rds", "tipc")
_SEVERAL_VALUES = "the directive takes one value, and the last one counts"

WITH_SECRETS = ("stonith_host", "tie_breaker")
"""Directives that may contain passwords, and so are hidden from API clients and resource scripts."""


def parse(text: str, filename: str) -> HaCf:
    """Parse and validate the text of an ha.cf. Raises HaCfError with all mistakes, each with file and line."""
    if len(text) > MAX_HA_CF_BYTES:
        raise HaCfError((f"{filename}: longer than {MAX_HA_CF_BYTES} bytes",))
    draft = Draft()
    problems: list[str | Error] = []
    warnings: list[str] = []
    lines: dict[str, int] = {}
    values: dict[str, list[str]] = {}
    passive: list[tuple[str, str]] = []
    is_corosync = names_corosync(text)
    for number, words in _lines(text):
        name, where = words[0], f"{filename}:{number}"
        if is_corosync and name in REPLACED_ON_COROSYNC:
            warnings.append(f"{where}: {name} has no effect on corosync: {REPLACED_ON_COROSYNC[name]}")
            continue
        try:
            words = _read_line(draft, name, words[1:], lines)
        except ValueError as error:
            problems.append(Error(f"{where}: {name}: {error}").quoting([remedy_of(error)]))
            continue
        finally:
            warnings += [f"{where}: {name}: {warning}" for warning in dict.fromkeys(draft.warnings)]
            draft.warnings.clear()
        if not words:
            continue
        lines[name] = number
        if DIRECTIVES[name].most == 1:
            values[name] = words[-1:]
        else:
            values.setdefault(name, []).extend(words)
        passive += [(name, where)] if DIRECTIVES[name].acted_on is not True else []
    if is_corosync:
        draft.settings.setdefault("crm", "on")
    warnings += _passive(passive, has_crm=draft.settings.get("crm", "off") != "off")
    warnings += _adjust_times(draft, filename, lines)
    times = _times(draft)
    problems += _check_times(times, draft, filename, lines)
    problems += (_check_for_corosync if is_corosync else _check_whole)(draft, filename, lines)
    if problems:
        causes = [each for each in warnings if _SEVERAL_VALUES in each]  # `keepalive 0,5` is refused as 0 or 5 s
        raise HaCfError((*problems, *causes))
    if times.initdead_ms < SAFE_INITDEAD_MS:
        warnings.append(
            f"{filename}:{lines['initdead']}: initdead under {SAFE_INITDEAD_MS // 1000} s: "
            "a node that is slow to boot may be taken for dead"
        )
    return HaCf(
        nodes=tuple(draft.nodes),
        media=tuple(draft.media),
        times=times,
        deadping_ms=draft.times.get("deadping_ms", times.deadtime_ms),
        apiauth=draft.apiauth,
        respawn=tuple(draft.respawn),
        stonith_hosts=tuple(draft.stonith_hosts),
        ping=tuple(draft.ping),
        environment=draft.environment,
        parameters={name: " ".join(words) for name, words in values.items() if name not in WITH_SECRETS},
        warnings=tuple(warnings),
        **draft.settings,
    )


def names_corosync(text: str) -> bool:
    """Return True if this ha.cf selects corosync, whatever mistakes it has."""
    return any(words[0] == "cluster_layer" and " ".join(words[1:]).lower() == "corosync" for _, words in _lines(text))


def _lines(text: str) -> Iterator[tuple[int, list[str]]]:
    """Yield the number and the words of each line that has any."""
    for number, line in enumerate(text.split("\n"), start=1):
        if words := line.split("#", 1)[0].split():
            yield number, words


def _passive(found: list[tuple[str, str]], has_crm: bool) -> list[str]:
    """Return warnings for the directives that have no effect, given whether the cluster has a CRM."""
    warnings = []
    for name, where in found:
        acted_on = DIRECTIVES[name].acted_on
        if acted_on is False or acted_on == ("off" if has_crm else "on"):
            why = "" if acted_on is False else f" {'with' if has_crm else 'without'} a CRM"
            warnings.append(f"{where}: {name} is understood but not acted on{why}")
    return warnings


def _read_line(draft: Draft, name: str, words: list[str], lines: dict[str, int]) -> list[str]:
    """Read one line into the draft, and return the words that counted."""
    directive = DIRECTIVES.get(name)
    if name in UNSUPPORTED_MEDIA:
        raise ConfigError("this medium is not supported: ", "use ucast, mcast or bcast")
    if directive is None:
        raise ValueError("no such directive")
    if directive.once and name in lines:
        raise ValueError(f"is given twice, first in line {lines[name]}")
    if directive.words in ("each", "text"):
        return _read_each(draft, directive, words)
    if directive.words == "fields" and directive.most is not None and len(words) > directive.most:
        count, surplus = _count(directive.least, directive.most), " ".join(words[directive.most :])
        draft.warnings.append(f"takes {count}; the rest of the line is ignored: {surplus!r}. Remove it")
        words = words[: directive.most]
    if len(words) < directive.least or (directive.most is not None and len(words) > directive.most):
        raise ValueError(f"takes {_count(directive.least, directive.most)}, not {len(words)}")
    directive.read(draft, words)
    return words


def _read_each(draft: Draft, directive: Directive, words: list[str]) -> list[str]:
    written = " ".join(words)
    if directive.words == "each":
        words = written.replace(",", " ").split()
    if directive.is_number:
        words = [_leading_number(draft, word) for word in words]
    if not words:
        draft.warnings.append("the line has no value and is ignored")
    elif len(words) > 1 and directive.most == 1:
        remedy = _single_value(written, is_whole=directive.is_number)
        draft.warnings.append(f"{written!r} is read as {words[-1]}: {_SEVERAL_VALUES}. {remedy}")
    for word in words:
        directive.read(draft, [word])
    return words


def _single_value(written: str, *, is_whole: bool) -> str:
    """Return the remedy for a line that has several values, of which the author may have meant one number."""
    if re.fullmatch(r"[1-9][0-9]{0,2}([, ][0-9]{3})+[a-z]*", written) and (is_whole or written[-1].isalpha()):
        return f"Write {re.sub('[, ]', '', written)}, without a separator"
    if re.fullmatch(r"[0-9]+, ?[0-9]+[a-z]*", written) and not is_whole:
        return f"A comma separates values; for a fraction, write {re.sub(', ?', '.', written)}"
    return "Write only one"


def _leading_number(draft: Draft, word: str) -> str:
    digits = re.match(r"\+?([0-9]+)", word)
    if digits is None:
        return word
    if digits[1] != word:
        draft.warnings.append(f"{word!r} is read as {digits[1]}")
    return digits[1]


def _count(least: int, most: int | None) -> str:
    if most is None:
        return f"at least {least} word{'s'[: least > 1]}"
    return f"{least} word{'s'[: least > 1]}" if least == most else f"{least} to {most} words"


def _adjust_times(draft: Draft, filename: str, lines: dict[str, int]) -> list[str]:
    """Make times that Heartbeat 3.0.6 accepts fit together, and return a warning for each change."""
    warnings, times = [], _times(draft)
    needs_longer = times.deadtime_ms <= 2 * times.keepalive_ms or times.deadtime_ms < times.warntime_ms
    if needs_longer and "deadtime" not in lines and "profile" not in lines:
        draft.times["deadtime_ms"] = HEARTBEAT_DEADTIME_MS
        times = _times(draft)
        warnings.append(
            f"{filename}: no deadtime line, and keepalive or warntime is too long for the default: using Heartbeat's "
            f"deadtime of {HEARTBEAT_DEADTIME_MS // 1000} s"
        )
    if times.warntime_ms > times.deadtime_ms:
        draft.times["warntime_ms"] = times.deadtime_ms // 2
        warnings.append(
            f"{filename}:{lines['warntime']}: warntime ({times.warntime_ms} ms) exceeds deadtime "
            f"({times.deadtime_ms} ms): using half of deadtime"
        )
    return warnings


def _times(draft: Draft) -> Times:
    """Return the timings from the file, or else from its profile. warntime and initdead follow an explicit deadtime."""
    profile = PROFILES[draft.settings.get("profile", "default")]
    given = draft.times
    deadtime_ms = given.get("deadtime_ms", profile.deadtime_ms)
    warntime_ms = deadtime_ms // 2 if "deadtime_ms" in given else profile.warntime_ms
    keepalive_ms = given.get("keepalive_ms", profile.keepalive_ms)
    least_deadtime_ms = 0
    if "least_deadtime_ms" in given:
        least_deadtime_ms = given["least_deadtime_ms"] or max(deadtime_ms * 3 // 5, 2 * keepalive_ms + 1)
    return Times(
        keepalive_ms=keepalive_ms,
        warntime_ms=given.get("warntime_ms", warntime_ms),
        deadtime_ms=deadtime_ms,
        initdead_ms=given.get("initdead_ms", max(profile.initdead_ms, deadtime_ms)),
        least_deadtime_ms=least_deadtime_ms,
    )


def _check_times(times: Times, draft: Draft, filename: str, lines: dict[str, int]) -> list[str | Error]:
    def where(*names: str) -> str:
        """Return the file name and the number of the last line that has one of these directives."""
        return f"{filename}:{max(lines.get(name, 0) for name in names)}"

    problems: list[str | Error] = []
    if times.deadtime_ms <= 2 * times.keepalive_ms:
        problems.append(
            Error(
                f"{where('deadtime', 'keepalive', 'profile')}: deadtime ({times.deadtime_ms} ms) must be more than "
                f"twice keepalive ({times.keepalive_ms} ms): ",
                "set both",
            )
        )
    if times.initdead_ms < times.deadtime_ms:
        problems.append(
            f"{where('initdead', 'deadtime')}: initdead ({times.initdead_ms} ms) must not be less than "
            f"deadtime ({times.deadtime_ms} ms)"
        )
    if times.least_deadtime_ms and not 2 * times.keepalive_ms < times.least_deadtime_ms <= times.deadtime_ms:
        problems.append(
            f"{where('detector', 'deadtime', 'keepalive')}: the least deadtime ({times.least_deadtime_ms} ms) must be "
            f"more than twice keepalive ({times.keepalive_ms} ms) and not exceed deadtime ({times.deadtime_ms} ms)"
        )
    deadping_ms = draft.times.get("deadping_ms")
    if deadping_ms is not None and deadping_ms <= 2 * times.keepalive_ms:
        problems.append(f"{where('deadping')}: deadping ({deadping_ms} ms) must be more than twice keepalive")
    return problems


def _check_for_corosync(draft: Draft, filename: str, lines: dict[str, int]) -> list[str | Error]:
    problems: list[str | Error] = []
    if draft.settings["crm"] == "off":
        where = f"{filename}:{lines.get('crm') or lines['pacemaker']}"
        text = f"{where}: corosync needs the CRM, and cannot run haresources mode: "
        problems.append(Error(text, "remove this line, or the cluster_layer line"))
    if "tie_breaker" in lines:
        text = f"{filename}:{lines['tie_breaker']}: tie_breaker does not work on corosync: "
        problems.append(Error(text, "remove this line, and use a quorum device (corosync-qdevice)"))
    return problems


def _check_whole(draft: Draft, filename: str, lines: dict[str, int]) -> list[str | Error]:
    problems: list[str | Error] = []
    if not draft.media:
        problems.append(Error(f"{filename}: no medium: ", "add a line ucast, mcast or bcast"))
    if not draft.nodes and draft.settings.get("autojoin") != "any":
        problems.append(Error(f"{filename}: no nodes: ", "add a line `node NAME...`, or `autojoin any`"))
    weights = draft.settings.get("weights", {})
    unknown = [name for name in weights if name not in draft.nodes]
    if unknown:
        problems.append(f"{filename}: node_weight of {', '.join(unknown)}: not in a `node` line")
    tie_breaker = draft.settings.get("tie_breaker")
    if tie_breaker is not None and tie_breaker.kind == "ping":
        names = {ping.name.lower(): ping.name for ping in draft.ping} | {ping.name: ping.name for ping in draft.ping}
        if name := names.get(tie_breaker.target) or names.get(tie_breaker.target.lower()):
            draft.settings["tie_breaker"] = replace(tie_breaker, target=name)
        else:
            where = f"{filename}:{lines['tie_breaker']}"
            problems.append(f"{where}: tie_breaker ping {tie_breaker.target}: no line ping or ping_group names it")
    if draft.nodes and all(weights.get(name, 1) == 0 for name in draft.nodes):
        problems.append(f"{filename}: every node has the weight 0: nobody could ever have quorum")
    return problems
