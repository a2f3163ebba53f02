# SPDX-License-Identifier: GPL-2.0-or-later
"""Numbers the synapses of a transition graph, and joins them into its XML text.

Synapses are grouped by resource, in the order of assignment, and numbered by position. The text for one resource
therefore depends on the others only through its numbers, which `incremental.scheduler` relies on.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping


class Written:
    """A synapse whose XML is complete except for the action numbers, which `graph_text` fills in."""

    __slots__ = ("action", "group", "lead", "priority", "probe", "text", "top", "triggers")

    def __init__(
        self,
        top: str,
        action: int,
        priority: int,
        lead: str,
        text: str,
        triggers: list[tuple[int, str, str]],
        probe: tuple[str, str] | None,
    ) -> None:
        self.top = top
        """The id of the action's outermost resource, or "" if it belongs to no resource."""
        self.action = action
        """The action's id within the scheduler run that created it."""
        self.priority = priority
        self.lead = lead
        """The action's XML up to its number. `text` is the XML after the number."""
        self.text = text
        self.triggers = triggers
        """The action id, lead and text of each input."""
        self.probe = probe
        """For a probe, the ids of its resource and its node."""
        self.group = 0
        """Identifies the scheduler run, since actions from different runs can have the same id."""


def in_order(synapses: Iterable[Written], ranks: Mapping[str, int]) -> list[Written]:
    """Return the synapses sorted by the rank of their outermost resource. Those without a resource come last."""
    return sorted(synapses, key=lambda written: ranks.get(written.top, len(ranks)))


def graph_text(head: str, synapses: list[Written]) -> bytes:
    """Return the whole graph as UTF-8 XML. `head` is its start tag without the closing bracket."""
    if not synapses:
        return f"{head}/>\n".encode()
    numbers = {(written.group, written.action): str(number) for number, written in enumerate(synapses, 1)}
    parts = [head, ">\n"]
    for synapse, written in enumerate(synapses):
        mark = f' priority="{written.priority}"' if written.priority > 0 else ""
        number = numbers[written.group, written.action]
        parts.append(
            f'  <synapse id="{synapse}"{mark}>\n    <action_set>\n      {written.lead}{number}{written.text}\n'
            "    </action_set>\n"
        )
        if written.triggers:
            parts.append("    <inputs>\n")
            for action, lead, text in written.triggers:
                number = numbers[written.group, action]
                parts.append(f"      <trigger>\n        {lead}{number}{text}/>\n      </trigger>\n")
            parts.append("    </inputs>\n  </synapse>\n")
        else:
            parts.append("    <inputs/>\n  </synapse>\n")
    parts.append("</transition_graph>\n")
    return "".join(parts).encode()
