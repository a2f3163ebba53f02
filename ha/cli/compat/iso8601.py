# SPDX-License-Identifier: GPL-2.0-or-later
"""`iso8601`: show how the cluster parses a date, a period or a duration. pcs uses its exit code."""

from __future__ import annotations

import argparse
import time
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from fractions import Fraction

from lxml import etree

from ha.cib.language.dates import add_components, duration_components, parse_date
from ha.cli.compat.tool_options import ToolParser
from ha.cli.render.result import Item, Result, add_version, text_element
from ha.client.exit_codes import Exit

PROGRAM = "iso8601"
YEAR_ZERO_S = 62_135_596_800
"""Seconds from 0001-01-01 to 1970. Pacemaker's "seconds since the year 0" count from that date."""


class DateError(ValueError):
    """The text is not a valid date, period or duration."""


def parser() -> ToolParser:
    p = ToolParser(PROGRAM, "Show how the cluster reads ISO 8601 dates and times.", ("commands", "modifiers", "output"))
    add_version(p)
    what = p.add_argument_group("input")
    what.add_argument("-n", "--now", dest="date", action="store_const", const="now", help="the current date and time")
    what.add_argument(
        "-d", "--date", metavar="DATE", help="a date ('2019-09-24 00:30:00 +01:00', 2019-040, 2019-W39-2)"
    )
    what.add_argument("-p", "--period", metavar="PERIOD", help="START/END, START/DURATION or DURATION/END")
    what.add_argument("-D", "--duration", metavar="DURATION", help="a duration, such as P1M; it is added to --date")
    what.add_argument("-E", "--expected", metavar="TEXT", help="exit 1 unless the resulting date is TEXT")
    form = p.add_argument_group("form")
    for short, name, text in (
        ("-s", "seconds", "seconds since the year 0"),
        ("-S", "epoch", "seconds since 1970-01-01"),
        ("-L", "local", "in the date's own time zone instead of UTC"),
        ("-O", "ordinal", "as year and day of the year"),
        ("-W", "week", "as year, week and day of the week"),
    ):
        form.add_argument(short, f"--{name}", action="store_true", help=text)
    p.add_argument("-V", "--verbose", action="count", default=0)
    p.add_output()
    return p


def main(argv: Sequence[str] | None = None) -> int:
    return parser().run(show, argv)


def show(options: argparse.Namespace) -> Result:
    """Return what the options ask for, as far as their values are valid."""
    now, result = int(time.time()), None
    lines: list[str] = []
    items: list[Item] = []

    def add(label: str, tag: str, text: str) -> None:
        lines.append(f"{label}: {text}")
        items.append(text_element(tag, text))

    try:
        if options.date is not None:
            is_now = options.date.lower() == "now"
            result = datetime.fromtimestamp(now).astimezone() if is_now else date(options.date, now)
            add("Current date/time" if is_now else "Date", "date", format_date(result, options))
        components = None if options.duration is None else duration(options.duration)
        if components is not None:
            add("Duration", "duration", duration_words(components))
        if options.period is not None:
            start, end = (format_date(moment, options) for moment in period(options.period, now))
            lines.append(f"Period: {start} to {end}")
            items.append(_period_element(start, end))
        if result is not None and components is not None:
            result = _add(result, components)
            add("Duration ends at", "duration_ends", format_date(result, options, with_zone=True))
    except DateError as error:
        return Result(lines, items, Exit.INVALID_PARAMETER, [str(error)])
    if result is None or options.expected is None or options.expected.lower() == format_date(result, options).lower():
        return Result(lines, items)
    return Result(lines, items, Exit.ERROR)


def _period_element(start: str, end: str) -> etree._Element:
    element = etree.Element("period")
    element.extend((text_element("start", start), text_element("end", end)))
    return element


def date(text: str, now: int) -> datetime:
    """Parse an ISO 8601 date. Raises DateError."""
    found = parse_date(text, now)
    if found is None:
        raise DateError(f"Invalid date/time specified: {text}")
    return found


def duration(text: str) -> dict[str, Fraction]:
    """Parse an ISO 8601 duration into its amount per unit. Raises DateError."""
    components = duration_components(text.strip())
    if components is None:
        raise DateError(f"Invalid duration specified: {text}")
    return components


def duration_words(components: Mapping[str, Fraction]) -> str:
    """Return a duration as text, such as `1 year 2 months 3 days`."""
    return " ".join(f"{float(amount):.15g} {unit[:-1] if amount == 1 else unit}" for unit, amount in components.items())


def period(text: str, now: int) -> tuple[datetime, datetime]:
    """Return the start and end of START/END, START/DURATION, DURATION/END or DURATION. Raises DateError."""
    first, slash, second = text.partition("/")
    if first.startswith("P") and slash:
        end = date(second, now)
        return _add(end, {unit: -amount for unit, amount in duration(first).items()}), end
    if first.startswith("P"):
        start = datetime.fromtimestamp(now).astimezone()
        return start, _add(start, duration(first))
    if not slash:
        raise DateError(f"Invalid interval specified: {text}")
    start = date(first, now)
    return start, _add(start, duration(second)) if second.startswith("P") else date(second, now)


def _add(start: datetime, components: Mapping[str, Fraction]) -> datetime:
    end = add_components(start, components)
    if end is None:
        raise DateError("Invalid duration specified: the result is outside the years 1 to 9999")
    return end


def format_date(moment: datetime, options: argparse.Namespace, *, with_zone: bool = False) -> str:
    """Return a date in the form that the options ask for: in UTC, unless `with_zone` or --local keeps its zone."""
    if options.seconds:
        return str(int(moment.timestamp()) + YEAR_ZERO_S)
    if options.epoch:
        return str(int(moment.timestamp()))
    if not (with_zone or options.local):
        moment = moment.astimezone(UTC)
    if options.week:
        day = "{:04}-W{:02}-{}".format(*moment.isocalendar())
    else:
        day = f"{moment.year:04}-{moment:%j}" if options.ordinal else moment.date().isoformat()
    zone = f"{moment:%z}"
    return f"{day} {moment:%H:%M:%S}" + (f" {zone[:3]}:{zone[3:5]}" if moment.utcoffset() else "Z")
