# SPDX-License-Identifier: GPL-2.0-or-later
"""Dates and durations of rules: ISO 8601 text, calendar arithmetic, date specifications.

Moments are seconds since 1970-01-01 00:00:00 UTC. Text without a zone, and date specifications ("hours 9 to 17"), mean
the local time of the node that decides, the DC, as with Pacemaker.
Source: ISO 8601; Pacemaker Explained, "Rules".
"""

from __future__ import annotations

import calendar
import re
from collections.abc import Mapping
from datetime import UTC, date, datetime, timedelta, timezone
from fractions import Fraction

from ha.cib.language.digits import number

_DATE = re.compile(r"(\d{4,})-(\d{1,2})-(\d{1,2})(?=\D|$)|(\d{4})(\d{2})(\d{2})(?=\D|$)")
_WEEK_DATE = re.compile(r"(\d{4})-?W(\d{1,2})-?0?(\d)")
_ORDINAL_DATE = re.compile(r"(\d{4})-(\d{1,3})(?![\d-])")
_EPOCH = re.compile(r"epoch(?=[\s/]|$)", re.IGNORECASE)
_CLOCK = r"(?:\d{1,2}(?::\d{1,2}){1,2}|\d{1,6})"
_TIME = re.compile(rf"[T ]\s*(?P<time>{_CLOCK})(?:[.,]\d+)?(?P<zone>\s*(?:Z|UTC|GMT|[+-]{_CLOCK})|\s+{_CLOCK})?")
_TIME_ALONE = re.compile(r"T\d|\d{1,2}:")
_DURATION_PART = re.compile(r"(-?)(\d+)(?:[.,](\d+))?([YMWDHS])|(T)", re.ASCII)
_DURATION = re.compile(rf"P(?:{_DURATION_PART.pattern})+", re.ASCII)
_DAY_S = 86_400
UNIT_S: dict[str, int] = {
    "years": 365 * _DAY_S, "months": 30 * _DAY_S, "weeks": 7 * _DAY_S, "days": _DAY_S,
    "hours": 3600, "minutes": 60, "seconds": 1,
}  # fmt: skip


def parse_moment(text: str | None, now: int | None = None) -> int | None:
    """Return the moment that an ISO 8601 date names, or None. See `parse_date`."""
    found = parse_date(text, now)
    return None if found is None else int(found.timestamp())


def parse_date(text: str | None, now: int | None = None) -> datetime | None:
    """Return an ISO 8601 date (calendar, week or ordinal; time and zone are optional) in its own zone, or None.

    A time without a date falls on the day of `now`, and is invalid without `now`. Text after the date is ignored.
    """
    return _read_date(text or "", now)[0]


def is_date(text: str) -> bool:
    """Return True if the whole text is a date, or a time of day."""
    found, rest = _read_date(text, 0)
    return found is not None and not rest


def _read_date(text: str, now: int | None) -> tuple[datetime | None, str]:
    """Return the date at the beginning of the text, and the text that follows it."""
    text = text.strip()
    if epoch := _EPOCH.match(text):
        return datetime.fromtimestamp(0, UTC), text[epoch.end() :]
    try:
        if now is not None and _TIME_ALONE.match(text):
            day, rest = datetime.fromtimestamp(now).date(), "T" + text.removeprefix("T")
        else:
            day, rest = _read_day(text)
        found, zone = datetime(day.year, day.month, day.day), None
        if rest[:1] in ("T", " "):
            match = _TIME.match(rest)
            if match is None:
                return None, text
            found, zone, rest = found + _clock(match["time"]), match["zone"], rest[match.end() :]
        found = found.astimezone() if zone is None else found.replace(tzinfo=_zone(zone.strip()))
        found.astimezone(UTC)  # raises in the first and last hours of the calendar
    except (ValueError, OverflowError):
        return None, text
    return found, rest


def _read_day(text: str) -> tuple[date, str]:
    """Return the day at the beginning of the text, and the text that follows it. Raises ValueError."""
    if match := _DATE.match(text):
        day = date(*(int(part) for part in match.groups() if part is not None))
    elif match := _WEEK_DATE.match(text):
        day = date.fromisocalendar(*(int(part) for part in match.groups()))
    elif match := _ORDINAL_DATE.match(text):
        day = date(int(match[1]), 1, 1) + timedelta(days=int(match[2]) - 1)
        if day.year != int(match[1]):
            raise ValueError(f"invalid day of the year in {text!r}")
    else:
        raise ValueError(f"invalid date {text!r}")
    return day, text[match.end() :]


def _clock(text: str) -> timedelta:
    """Return the time since midnight for "9:30", "09:30:00" or "093000". Raises ValueError beyond 24:00:00."""
    parts = text.split(":") if ":" in text else [text[:2], text[2:4], text[4:]]
    hours, minutes, seconds = (int(part or 0) for part in (*parts, "")[:3])
    if minutes > 59 or seconds > 59 or (hours, minutes, seconds) > (24, 0, 0):
        raise ValueError(f"invalid time {text!r}")
    return timedelta(hours=hours, minutes=minutes, seconds=seconds)


def _zone(text: str) -> timezone:
    """Return the time zone for "Z", "UTC", "GMT" or an offset such as "+01:00". Raises ValueError."""
    if text in ("Z", "UTC", "GMT"):
        return UTC
    offset = _clock(text.lstrip("+-"))
    return timezone(-offset if text.startswith("-") else offset)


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
    return int(1000 * _seconds_of(components))


def _seconds_of(components: Mapping[str, Fraction | int]) -> Fraction | int:
    # Without the start value, mypyc would take the sum for an integer.
    return sum((amount * UNIT_S[unit] for unit, amount in components.items()), Fraction())


def add_components(start: datetime, components: Mapping[str, int | Fraction]) -> datetime | None:
    """Return `start` plus a duration, in the zone of `start`, or None if that is beyond the calendar.

    A day that the resulting month lacks becomes the month's last. A fraction of a month counts in months of 30 days.
    """
    months = components.get("years", 0) * 12 + components.get("months", 0)
    year, month = divmod(start.year * 12 + start.month - 1 + int(months), 12)
    seconds = (months - int(months)) * UNIT_S["months"]
    seconds += _seconds_of({unit: amount for unit, amount in components.items() if unit not in ("years", "months")})
    try:
        day = min(start.day, calendar.monthrange(year, month + 1)[1])
        end = start.replace(year=year, month=month + 1, day=day) + timedelta(seconds=int(seconds))
        end.astimezone(UTC)  # raises in the first and last hours of the calendar
    except (ValueError, OverflowError):
        return None
    return end


def calendar_parts(moment: int) -> dict[str, int]:
    """Return the local-time fields of a moment, under the attribute names of a <date_spec>."""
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
    """Format a moment in UTC, as in `2024-05-06 07:08:09Z`."""
    return datetime.fromtimestamp(moment, UTC).strftime("%Y-%m-%d %H:%M:%SZ")
