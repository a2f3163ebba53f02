# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_rule`: check whether a rule is in effect, expired or not yet in effect. pcs calls it for each rule it lists."""

from __future__ import annotations

import argparse
import copy
import time
from collections.abc import Sequence

from lxml import etree

from ha.cib.language.date_rules import end_of_duration
from ha.cib.language.dates import calendar_parts, parse_moment
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.language.rules import RuleInput, evaluate
from ha.cib.language.values import integer_range
from ha.cli.compat.tool_options import ToolParser
from ha.cli.render.result import Result, add_version
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cib import read_cib
from ha.client.source.xml_input import STANDARD_INPUT, read_argument, read_file
from ha.root import Root

PROGRAM = "crm_rule"
MESSAGES = {
    Exit.OK: "Rule {rule} is still in effect",
    Exit.EXPIRED: "Rule {rule} is expired",
    Exit.NOT_YET_IN_EFFECT: "Rule {rule} has not yet taken effect",
    Exit.UNSATISFIED: "Rule {rule} is not in effect",
}


class Undecided(ClientError):
    """The rule cannot be evaluated by date alone."""


def parser() -> ToolParser:
    p = ToolParser(PROGRAM, "Check whether rules of the configuration are in effect.",
                   ("modes", "data", "additional", "output"))  # fmt: skip
    add_version(p)
    p.add_root()
    p.add_argument("-c", "--check", action="store_true", help="check --rule")
    p.add_argument("-r", "--rule", action="append", default=[], metavar="ID", help="the rule to check; may be repeated")
    p.add_argument("-d", "--date", metavar="DATE", help="check at this date instead of now")
    p.add_argument("-X", "--xml-text", metavar="XML", help='use this CIB ("-": standard input)')
    p.add_argument("-V", "--verbose", action="count", default=0)
    p.add_output()
    return p


def main(argv: Sequence[str] | None = None) -> int:
    """Run crm_rule. Return 0 (in effect), 110 (expired), 111 (not yet), 105 (no such rule) or 3 (not a date rule).

    With several rules, the last one decides the exit code, as in Pacemaker.
    """
    return parser().run(_run, argv)


def _run(options: argparse.Namespace) -> Result:
    if not options.check or not options.rule:
        raise ClientError(Exit.USAGE, "--check requires use of --rule=" if options.check else "No mode operation given")
    now = parse_moment(options.date, int(time.time())) if options.date is not None else int(time.time())
    if now is None:
        raise ClientError(Exit.DATA_ERROR, f"Invalid date specified: '{options.date}'")
    with ClientError.wrapping(Refusal, Exit.DATA_ERROR):
        root = parse(_configuration(options), comments=False)
    return check(root, now, options)


def _configuration(options: argparse.Namespace) -> bytes:
    if options.xml_text == STANDARD_INPUT:
        return read_file(STANDARD_INPUT)
    if options.xml_text is not None:
        return read_argument(options.xml_text)
    return read_cib(Root.choose(options.root), PROGRAM)


def check(root: etree._Element, now: int, options: argparse.Namespace) -> Result:
    rules = {str(rule.get("id")): rule for rule in root.iter("rule") if rule.get("id")}
    lines, items, errors = [], [], []
    code: int = Exit.OK
    for wanted in options.rule:
        try:
            if wanted not in rules:
                raise Undecided(Exit.NO_SUCH_OBJECT, "Rule not found")
            code = judge(rules[wanted], now)
            satisfied = code == Exit.OK and rules[wanted].find(".//date_spec") is not None
            lines.append(f"Rule {wanted} satisfies conditions" if satisfied else MESSAGES[code].format(rule=wanted))
        except Undecided as undecided:
            code = undecided.code
            errors.append(f"Could not determine whether rule {wanted} is in effect: {undecided}")
        items.append(("rule-check", {"rule-id": wanted, "rc": str(int(code))}))
    return Result(lines, items, code, errors)


def judge(rule: etree._Element, now: int) -> int:
    """Evaluate a rule at `now`, and return Exit.OK, EXPIRED, NOT_YET_IN_EFFECT or UNSATISFIED. Raises Undecided."""
    dates = list(rule.iter("date_expression"))
    if not dates:
        raise Undecided(Exit.UNIMPLEMENTED, "Rule does not have a date expression")
    if len(dates) > 1:
        raise Undecided(Exit.UNIMPLEMENTED, "Rule has more than one date expression")
    date = dates[0]
    if (date.get("operation") or "in_range").lower() == "date_spec":
        return _evaluate_date_spec(date.find("date_spec"), now)
    start, end = _limits(date, now)
    if start is not None and now < start:
        return Exit.NOT_YET_IN_EFFECT
    if end is not None and now > end:
        return Exit.EXPIRED
    return Exit.OK if evaluate(_as_rule(date), RuleInput(now, lambda element: element)) else Exit.UNSATISFIED


def _evaluate_date_spec(specification: etree._Element | None, now: int) -> int:
    """Evaluate a <date_spec> into an exit code. The first field that does not match decides between past and future."""
    if specification is None or specification.get("years") is None or specification.get("moon") is not None:
        raise Undecided(
            Exit.UNIMPLEMENTED, "Rule must either not use date_spec, or use date_spec with years= but not moon="
        )
    for part, value in calendar_parts(now).items():
        text = specification.get(part)
        if text is None:
            continue
        bounds = integer_range(text)
        if bounds is None:
            raise Undecided(Exit.INDETERMINATE, f"invalid {part} {text!r}: expected a number or a range")
        low, high = bounds
        if low is not None and value < low:
            return Exit.NOT_YET_IN_EFFECT
        if high is not None and value > high:
            return Exit.EXPIRED
    return Exit.OK


def _as_rule(date: etree._Element) -> etree._Element:
    """Return a new rule that contains only this date expression."""
    rule = etree.Element("rule", id="checked")
    rule.append(copy.deepcopy(date))
    return rule


def _limits(date: etree._Element, now: int) -> tuple[int | None, int | None]:
    """Return the first and last second at which a date expression can hold; None means unbounded. Raises Undecided."""
    operation = (date.get("operation") or "in_range").lower()
    start, end = parse_moment(date.get("start"), now), parse_moment(date.get("end"), now)
    for name, parsed in (("start", start), ("end", end)):
        if date.get(name) is not None and parsed is None:
            raise Undecided(Exit.INDETERMINATE, f"invalid {name} {date.get(name)!r}: expected an ISO 8601 date")
    if operation == "gt":
        return (None, None) if start is None else (start + 1, None)
    if operation == "lt":
        return (None, None) if end is None else (None, end - 1)
    return start, end_of_duration(date, now) if end is None else end
