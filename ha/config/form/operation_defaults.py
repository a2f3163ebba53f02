# SPDX-License-Identifier: GPL-2.0-or-later
"""The timeout that `defaults.operation` gives an operation once the form is applied."""

from __future__ import annotations

from ha.cib.language.attribute_sets import read_sets
from ha.cib.language.references import References
from ha.cib.language.rules import RuleInput
from ha.cib.language.values import interval_ms
from ha.config.agents import Agent
from ha.config.form.drafts import Draft
from ha.config.form.fields import Element


class OperationDefaults:
    """`given` is the form's <op_defaults>, if it has one, and `old` the stored <configuration>."""

    def __init__(self, given: Draft | None, old: Element, *, is_partial: bool) -> None:
        self._references = [References(old)]
        self._sections = old.findall("op_defaults") if given is None or is_partial else []
        if given is not None:
            section = given.as_element()
            for each in section.iterfind(".//*"):
                each.set("id", each.get("id", each.tag))  # a rule or condition without an id never passes
            self._sections.insert(0, section)
            self._references.insert(0, References(section))

    def timeout_ms(self, agent: Agent, op: Draft) -> int:
        """Return the default timeout of this operation, or 0 if it has none.

        Rules are evaluated for a fixed time, so that a file gives the same configuration whenever it is applied.
        """
        given = RuleInput(
            0,
            self._resolve,
            standard=agent.agent_class,
            provider=agent.provider or None,
            agent=agent.type,
            op_name=op.attributes.get("name"),
            op_interval_ms=interval_ms(op.attributes.get("interval")),
        )
        values: dict[str, str] = {}
        for section in self._sections:
            read_sets(section, "meta_attributes", given, values)
        return interval_ms(values.get("timeout"))

    def _resolve(self, element: Element) -> Element | None:
        found = (each.resolve(element) for each in self._references)
        return next((each for each in found if each is not None), None)
