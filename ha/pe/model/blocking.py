# SPDX-License-Identifier: GPL-2.0-or-later
"""Which primitives the scheduler may leave running, because they are unmanaged or a failure blocks them.

Problem. Without fencing, the crmd must know what a partitioned node will not stop. A scheduler run cannot answer that:
it evaluates rules for one moment, and the partitioned node may evaluate them differently. It is also too slow for the
crmd's loop.

Rule. This module calls the scheduler's own `resource_rules` and `operation_rules`, and replaces only the evaluation of
rules: each rule passes or fails, whichever is more likely to leave the resource running. The answer may name too many
primitives, which only delays their recovery. Naming too few would risk split brain.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from msgspec import Struct

from ha.cib.language.attribute_sets import add_pairs, pairs, ranked_sets
from ha.cib.language.element import Element
from ha.cib.language.references import References
from ha.cib.language.rules import Resolve
from ha.cib.language.values import interval_ms
from ha.cib.model.resource_tree import CONTAINERS, outermost, templates
from ha.pe.model.action import OnFail
from ha.pe.model.operation_rules import (
    INHERITING_TASKS,
    default_reaction,
    is_enabled,
    match_operation,
    named_reaction,
    own_meta,
    settle_on_fail,
)
from ha.pe.model.resource_rules import MANAGEMENT_ATTRIBUTES, inherit_meta, is_managed, merge_template, operations_of

ANY_TASK = ""


class Blocking(Struct, frozen=True):
    """The settings that can keep the scheduler from stopping a primitive. Primitives are given by id."""

    unmanaged: frozenset[str] = frozenset()
    """The primitives whose meta-attributes may make them unmanaged."""
    operations: frozenset[tuple[str, str]] = frozenset()
    """The primitive and task of each operation that may have on-fail=block. ANY_TASK stands for all tasks."""
    ignored_stops: frozenset[str] = frozenset()
    """The primitives whose stop has on-fail=ignore, whichever rules pass."""

    def may_block(self, primitive_id: str, task: str, fencing_enabled: bool) -> bool:
        """Return True if a failure of this task may leave the primitive running.

        A task that blocks by default counts under every on-fail but ignore: after a failed stop, no other reaction
        ends the resource without fencing.
        """
        if not self.operations.isdisjoint([(primitive_id, task), (primitive_id, ANY_TASK)]):
            return True
        return default_reaction(task, fencing_enabled) is OnFail.BLOCK and primitive_id not in self.ignored_stops


def read_blocking(configuration: Element) -> Blocking:
    """Return the blocking settings of a <configuration> element."""
    resolve, known = References(configuration).resolve, templates(configuration)
    management = [_Management(name, configuration.find("rsc_defaults"), resolve) for name in MANAGEMENT_ATTRIBUTES]
    failures = _Failures(configuration.find("op_defaults"), resolve)
    unmanaged: set[str] = set()
    operations: set[tuple[str, str]] = set()
    ignored_stops: set[str] = set()
    for primitive in (part for top in outermost(configuration) for part in top.iter("primitive")):
        id, template = primitive.get("id", ""), known.get(primitive.get("template", ""))
        xml = primitive if template is None else merge_template(primitive, template)
        ancestors = list(primitive.iterancestors(*CONTAINERS))
        if not all(is_managed(each.worst_meta(xml, ancestors)) for each in management):
            unmanaged.add(id)
        configured = operations_of(xml, resolve)
        operations.update((id, task) for task in failures.blocking_tasks(configured))
        if failures.ignores_stop(configured):
            ignored_stops.add(id)
    return Blocking(frozenset(unmanaged), frozenset(operations), frozenset(ignored_stops))


class _WorstCase:
    """Reads one meta-attribute, letting each rule pass only if that brings the attribute closer to a bad value.

    A bad value is worse than no value, which a later set can still fill, and no value is worse than a good one. Reading
    further sets preserves this order, so choosing set by set finds a bad value if any outcome of the rules gives one.
    """

    def __init__(self, name: str, is_bad: Callable[[str], bool], resolve: Resolve) -> None:
        self._name = name
        self._is_bad = is_bad
        self._resolve = resolve
        self._sets: dict[Element | None, list[Element]] = {}
        """For each element read so far, its sets that have the attribute. Parents and defaults are read many times."""

    def read(self, holder: Element | None, values: dict[str, str]) -> None:
        """Add the sets of `holder` to `values`, as a `MetaReader`. Only the one attribute is reliable afterwards."""
        if holder not in self._sets:
            sets = ranked_sets(holder, "meta_attributes", self._resolve)
            self._sets[holder] = [each for each in sets if self._name in dict(pairs(each, self._resolve))]
        for each in self._sets[holder]:
            if each.find("rule") is None or self._worsens(each, values):
                add_pairs(each, self._resolve, values)

    def _worsens(self, attribute_set: Element, values: Mapping[str, str]) -> bool:
        trial = dict(values)
        add_pairs(attribute_set, self._resolve, trial)
        return self._badness(trial) > self._badness(values)

    def _badness(self, values: Mapping[str, str]) -> int:
        value = values.get(self._name)
        if value is None:
            return 0
        return 1 if self._is_bad(value) else -1


class _Management:
    """Finds the value of one meta-attribute that is most likely to make a resource unmanaged."""

    def __init__(self, name: str, defaults: Element | None, resolve: Resolve) -> None:
        self._defaults = defaults
        self._read = _WorstCase(name, lambda value: not is_managed({name: value}), resolve).read
        self._name = name

    def worst_meta(self, xml: Element, ancestors: list[Element]) -> dict[str, str]:
        """Return the attribute with that value, or an empty dictionary if it is not set."""
        parent_meta = self.worst_meta(ancestors[0], ancestors[1:]) if ancestors else {}
        meta: dict[str, str] = {}
        inherit_meta(meta, xml, ancestors, self._defaults, parent_meta, self._read)
        return {self._name: meta[self._name]} if self._name in meta else {}


class _Failures:
    """Finds the on-fail reactions that the <op> elements of a primitive may have."""

    def __init__(self, defaults: Element | None, resolve: Resolve) -> None:
        self._defaults = defaults
        self._read_blocking = _WorstCase("on-fail", _is_block, resolve).read
        self._read_not_ignoring = _WorstCase("on-fail", lambda value: not _is_ignore(value), resolve).read
        by_default: dict[str, str] = {}
        self._read_blocking(defaults, by_default)
        self._blocks_by_default = _is_block(by_default.get("on-fail"))

    def blocking_tasks(self, operations: list[Element]) -> Iterator[str]:
        """Yield the tasks that may have on-fail=block, or only ANY_TASK if op_defaults may set it.

        Each <op> is judged as if it were the only one, because the crmd does not tell failures apart by interval.
        """
        if self._blocks_by_default:
            yield ANY_TASK
            return
        for operation in operations:
            own = own_meta(operation, self._read_blocking)
            if not _is_block(own.get("on-fail")):
                continue
            interval = interval_ms(operation.get("interval"))
            for task in (operation.get("name", ""), *INHERITING_TASKS):
                config = match_operation([operation], task, interval)
                meta = {} if config is None else dict(own)
                settle_on_fail([operation], task, config, meta)
                if _is_block(meta.get("on-fail")):
                    yield task

    def ignores_stop(self, operations: list[Element]) -> bool:
        """Return True if a failed stop is always ignored, and an enabled <op> asks for that in its own attribute.

        The scheduler also ignores it by op_defaults or a disabled <op>. That is not consent enough to risk split brain.
        """
        stop = match_operation(operations, "stop", 0)
        if stop is None or not is_enabled(stop) or not _is_ignore(stop.get("on-fail")):
            return False
        meta = own_meta(stop, self._read_not_ignoring)
        self._read_not_ignoring(self._defaults, meta)
        settle_on_fail(operations, "stop", stop, meta)
        return _is_ignore(meta.get("on-fail"))


def _is_block(on_fail: str | None) -> bool:
    return named_reaction(on_fail) is OnFail.BLOCK


def _is_ignore(on_fail: str | None) -> bool:
    return named_reaction(on_fail) is OnFail.IGNORE
