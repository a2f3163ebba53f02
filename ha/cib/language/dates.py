# SPDX-License-Identifier: GPL-2.0-or-later
"""Dates and durations of rules: ISO 8601 text, calendar arithmetic, date specifications.

Moments are seconds since 1970-01-01 00:00:00 UTC. Text without a zone, and date specifications ("hours 9 to 17"), mean
the local time of the node that decides, the DC, as with Pacemaker.
Source: ISO 8601; Pacemaker Explained, "Rules".
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import UTC, date, datetime, timedelta
from fractions import Fraction

from ha.cib.language.digits import number

_DATE = re.compile(r"(\d{4,})-(\d{1,2})-(\d{1,2})(?=\D|$)|(\d{4})(\d{2})(\d{2})(?=\D|$)")
_WEEK_DATE = re.compile(r"(\d{4})-?W(\d{1,2})-?(\d)")
_ORDINAL_DATE = re.compile(r"(\d{4})-(\d{1,3})(?=\D|$)")
_TIME = re.compile(r"[T ]\s*(\d{2}):?(\d{2})?(?::?(\d{2}))?(?:[.,]\d+)?\s*(Z|[+-]\d{2}:?(?:\d{2})?)?")
_DURATION_PART = re.compile(r"(-?)(\d+)(?:[.,](\d+))?([YMWDHS])|(T)", re.ASCII)
_DURATION = re.compile(rf"P(?:{_DURATION_PART.pattern})+", re.ASCII)
_DAY_S = 86_400
UNIT_S = {
    "years": 365 * _DAY_S, "months": 30 * _DAY_S, "weeks": 7 * _DAY_S, "days": _DAY_S,
    "hours": 3600, "minutes": 60, "seconds": 1,
}  # fmt: skip


def parse_moment(text: str | None) -> int | None:
    """The moment an ISO 8601 date (calendar, week or ordinal; with or without time and zone) names, or None."""
    if not text:
        return None
    text = text.strip()
    if text.lower().split("/")[0].strip() == "epoch":
        return 0
    day, end = _parse_day(text)
    if day is None:
        return None
    moment = (day - date(1970, 1, 1)).days * _DAY_S
    rest, zone = text[end:], None
    if rest and rest[0] in "T ":
        match = _TIME.match(rest)
        if match is None:
            return None
        hours, minutes, seconds, zone = match.groups()
        moment += int(hours) * 3600 + int(minutes or 0) * 60 + int(seconds or 0)
    return moment - (_zone_s(zone) if zone else _local_zone_s(moment))


def _parse_day(text: str) -> tuple[date | None, int]:
    match = _DATE.match(text)
    try:
        if match is not None:
            year, month, day = (int(part) for part in match.groups() if part is not None)
            return date(year, month, day), match.end()
        match = _WEEK_DATE.match(text)
        if match is not None:
            return date.fromisocalendar(*(int(part) for part in match.groups())), match.end()
        match = _ORDINAL_DATE.match(text)
        if match is not None:
            return date(int(match[1]), 1, 1) + timedelta(days=int(match[2]) - 1), match.end()
    except (ValueError, OverflowError):
        return None, 0
    return None, 0


def _local_zone_s(local: int) -> int:
    """East of Greenwich, on that day here."""
    return _offset_s(local - _offset_s(local))


def _offset_s(moment: int) -> int:
    offset = datetime.fromtimestamp(moment).astimezone().utcoffset()
    assert offset is not None, "a time with a zone"
    return int(offset.total_seconds())


def _zone_s(zone: str) -> int:
    if zone == "Z":
        return 0
    digits = zone[1:].replace(":", "")
    seconds = int(digits[:2]) * 3600 + int(digits[2:] or 0) * 60
    return -seconds if zone[0] == "-" else seconds


def duration_components(text: str) -> dict[str, Fraction] | None:
    """Return the amounts of an ISO 8601 duration by unit ("years" to "seconds"), or None if the text is not one.

    As in Pacemaker, amounts may be negative and in any order. The T is needed only to tell minutes from months.
    """
    if _DURATION.fullmatch(text) is None:
        return None
    units = {"Y": "years", "M": "months", "W": "weeks", "D": "days", "H": "hours", "S": "seconds"}
    components: dict[str, Fraction] = {}
    for sign, whole, fraction, letter, separator in _DURATION_PART.findall(text):
        if separator:
            units["M"] = "minutes"
            continue
        amount = number(whole) + Fraction(f"0.{fraction[:9]}0")
        components[units[letter]] = components.get(units[letter], 0) + (-amount if sign else amount)
    return components or None


def duration_ms(text: str) -> int | None:
    """Return an ISO 8601 duration in ms, or None if the text is not one. A year has 365 days, and a month 30."""
    components = duration_components(text)
    if components is None:
        return None
    return int(1000 * sum(amount * UNIT_S[unit] for unit, amount in components.items()))


def add_components(start: int, components: Mapping[str, int]) -> int | None:
    """`start` plus years, months, weeks, days, hours, minutes and seconds; None beyond the calendar.

    A day that the resulting month lacks becomes the month's last.
    """
    import calendar  # Few configurations have dates, and it brings the locales along.

    try:
        moment = datetime.fromtimestamp(start).astimezone()
    except (ValueError, OverflowError):  # the first or last hours of the calendar, in another zone
        return None
    months = moment.year * 12 + moment.month - 1 + components.get("years", 0) * 12 + components.get("months", 0)
    year, month = divmod(months, 12)
    month += 1
    if not 1 <= year <= 9999:
        return None
    day = min(moment.day, calendar.monthrange(year, month)[1])
    days = components.get("weeks", 0) * 7 + components.get("days", 0)
    seconds = components.get("hours", 0) * 3600 + components.get("minutes", 0) * 60 + components.get("seconds", 0)
    shifted = moment.replace(year=year, month=month, day=day)
    return int(shifted.timestamp()) + days * _DAY_S + seconds


def calendar_parts(moment: int) -> dict[str, int]:
    """What a date specification may compare, by attribute name."""
    when = datetime.fromtimestamp(moment).astimezone()
    week_year, week, weekday = when.isocalendar()
    return {
        "years": when.year,
        "months": when.month,
        "monthdays": when.day,
        "hours": when.hour,
        "minutes": when.minute,
        "seconds": when.second,
        "yeardays": when.timetuple().tm_yday,
        "weekyears": week_year,
        "weeks": week,
        "weekdays": weekday,
    }


def moment_text(moment: int) -> str:
    """As `2024-05-06 07:08:09Z`."""
    return datetime.fromtimestamp(moment, UTC).strftime("%Y-%m-%d %H:%M:%SZ")
