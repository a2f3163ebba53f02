# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives notify=true to a clone whose agent does not work without it.

A stored clone that lacks it stays as it is. Its export must apply without a change, and its running replicas would
still not know their primary, while the status would no longer warn.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ha.cib.language.notifications import without_notify
from ha.cib.language.values import is_true
from ha.config.agents import Agent
from ha.config.form.drafts import Draft
from ha.config.form.fields import Element

NOTIFY = "notify"


def supply_notify(clone: Draft, primitive: Draft, agent: Agent, old_primitive: Element | None) -> None:
    """Add notify=true to `clone` if this primitive in it needs that, and the file says nothing about it."""
    if not _needs_notify(clone.as_element(), primitive.as_element(), agent) or may_set_notify(clone.as_element()):
        return
    if old_primitive is not None and old_primitive.get("type", agent.type) == agent.type:
        for old in old_primitive.iterancestors("clone", "master"):
            if _needs_notify(old, old_primitive, agent) and not may_set_notify(old):
                return
    pair = Draft("nvpair", clone.place, {"name": NOTIFY, "value": "true"}, id_words=(NOTIFY,), is_ordered=False)
    sets = (each for each in clone.children if each.tag == "meta_attributes")
    plain = next((each for each in sets if all(child.tag == "nvpair" for child in each.children)), None)
    if plain is None:
        plain = Draft("meta_attributes", clone.place, id_words=("meta",))
        clone.children.insert(-1, plain)  # the cloned resource stays the last child
    plain.children.append(pair)


def may_set_notify(holder: Element) -> bool:
    """Return True if a clone or <rsc_defaults> has a value for notify, or refers to a set that may have one."""
    if holder.find("meta_attributes[@id-ref]") is not None:
        return True
    return any(pair.get("name", NOTIFY) == NOTIFY for pair in holder.iterfind("meta_attributes/nvpair"))


def _needs_notify(clone: Element, primitive: Element, agent: Agent) -> bool:
    is_promotable = clone.tag == "master" or is_true(_values([clone], "meta_attributes").get("promotable"))
    key = (agent.type, agent.agent_class, agent.provider)
    parameters = _values([clone, primitive], "instance_attributes")
    return without_notify("", key, parameters, is_promotable=is_promotable) is not None


def _values(holders: Iterable[Element], tag: str) -> Mapping[str, str]:
    return {pair.get("name", ""): pair.get("value", "") for each in holders for pair in each.iterfind(f"{tag}/nvpair")}
