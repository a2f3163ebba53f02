# SPDX-License-Identifier: GPL-2.0-or-later
"""Shortens the advised monitor intervals of a resource that gets a check, so that a frozen service is found in time.

An interval that the operator has given stays. So does an advised one that is stored together with a check, because a
file of an earlier release must still apply without a change.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec.structs import replace

from ha.cib.language.checks import Check, CheckError, read_check
from ha.cib.language.values import interval_ms
from ha.cib.model.document import attributes_of
from ha.config.form.advice import meta_pairs, operations_of, set_operations
from ha.config.form.drafts import Draft
from ha.config.form.fields import Element
from ha.config.form.resources import FENCE_CLASS, name_op

DETECTION_MS = 30_000
OVERHEAD_MS = 1_000
"""The time for the agent and for starting the check, in each run of the monitor."""
MIN_INTERVAL_MS = 1_000


def longest_interval_ms(check: Check) -> int:
    """Return the interval with which the attempts that fail a monitor end within DETECTION_MS.

    If the check's own settings rule that out, haste gains little, and the result is that of a check with the defaults.
    """
    spare_ms = DETECTION_MS // check.failures - check.timeout_ms
    if spare_ms < MIN_INTERVAL_MS:
        return longest_interval_ms(Check(check.kind, check.target))
    return max(MIN_INTERVAL_MS, (spare_ms - OVERHEAD_MS) // 1000 * 1000)


def shortened(advised: Sequence[str], others: Collection[str], check: Check) -> list[str]:
    """Return the intervals for monitors with a check. They differ from each other, and from those of `others`."""
    limit_ms, taken = longest_interval_ms(check), set(map(interval_ms, (*advised, *others)))
    intervals = []
    for interval in advised:
        free = (each for each in (*range(limit_ms, 999, -1000), *range(900, 0, -100)) if each not in taken)
        if interval_ms(interval) > limit_ms and (found_ms := next(free, 0)):
            taken.add(found_ms)
            intervals.append(f"{found_ms // 1000}s" if found_ms >= 1000 else f"{found_ms}ms")
        else:
            intervals.append(interval)
    return intervals


def stored_check(definitions: Sequence[Element]) -> Check | None:
    """Return the valid check of a primitive and its template, whatever their rules."""
    return _check_of(attributes_of(pair) for each in definitions for pair in each.iterfind("meta_attributes/nvpair"))


def _check_of(pairs: Iterable[Mapping[str, str]]) -> Check | None:
    meta: dict[str, str] = {}
    for pair in pairs:
        meta.setdefault(pair.get("name", ""), pair.get("value", ""))
    try:
        return read_check(meta)
    except CheckError:
        return None  # validation reports it


def shorten_intervals(drafts: Sequence[Draft], existing: Mapping[str | None, Element]) -> None:
    """Change the monitors of these primitives and templates, after `advice` has completed them."""
    templates = {each.attributes["id"]: each for each in drafts if each.tag == "template"}
    for draft in sorted(drafts, key=lambda each: each.tag != "template"):
        template = templates.get(draft.attributes.get("template", ""))
        definitions = [draft, template] if template else [draft]
        check = _check_of(pair.attributes for each in definitions for pair in meta_pairs(each))
        if check is not None and definitions[-1].attributes.get("class") != FENCE_CLASS:
            _shorten(draft, template, check, _kept_ms(existing.get(draft.attributes["id"]), existing))


def _kept_ms(old: Element | None, existing: Mapping[str | None, Element]) -> set[int]:
    """Return the intervals of a resource that has a check already."""
    if old is None:
        return set()
    definitions = [each for each in (old, existing.get(old.get("template", ""))) if each is not None]
    monitors = next(filter(None, (each.findall("operations/op[@name='monitor']") for each in definitions)), [])
    return {interval_ms(op.get("interval")) for op in monitors} if stored_check(definitions) else set()


def _shorten(draft: Draft, template: Draft | None, check: Check, kept_ms: Collection[int]) -> None:
    own = _monitors(draft)
    monitors = own if own or template is None or not draft.wants_advice else list(map(_copy, _monitors(template)))
    advised = [op for op in monitors if op.is_interval_advised]
    advised = [op for op in advised if interval_ms(op.attributes["interval"]) not in kept_ms]
    before = [op.attributes["interval"] for op in advised]
    after = shortened(before, [op.attributes["interval"] for op in monitors], check)
    if after == before:
        return
    for op, interval in zip(advised, after, strict=True):
        op.attributes["interval"] = interval
        name_op(op)
    if not own:  # they override those of the template, which other resources share
        set_operations(draft, monitors + operations_of(draft))


def _monitors(draft: Draft) -> list[Draft]:
    return [op for op in operations_of(draft) if op.attributes.get("name") == "monitor"]


def _copy(draft: Draft) -> Draft:
    attributes = {name: value for name, value in draft.attributes.items() if name != "id"}
    return replace(draft, attributes=attributes, children=list(map(_copy, draft.children)))
