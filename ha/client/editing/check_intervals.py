# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives a stored resource that gets a check the monitor intervals that a new resource with this check would have.

The CIB does not record who chose an interval. One that equals the agent's advice counts as not chosen.
"""

from __future__ import annotations

from lxml import etree
from lxml.etree import _Element as Element

from ha.client.editing import fence_guard
from ha.client.editing.definitions import with_added
from ha.client.editing.operation_elements import Operations, SharedOperations, interval_of, role_of
from ha.config.agents import Catalog
from ha.config.form.check_intervals import shortened, stored_check
from ha.config.form.resources import FENCE_CLASS


def shorten_for_new_check(before: Element, configuration: Element, name: str, catalog: Catalog) -> list[str]:
    """Change `configuration` in place, if its primitive `name` has a check that it lacks in `before`.

    Return a warning for each monitor that is changed or added, because the operator has not asked for that.
    """
    definitions = _definitions(configuration, name)
    check = stored_check(definitions)
    if check is None or stored_check(_definitions(before, name)) or definitions[-1].get("class") == FENCE_CLASS:
        return []
    try:
        operations = Operations(configuration, definitions[0])
    except SharedOperations:
        return []  # the intervals belong to other resources too
    advice = _advised_monitors(definitions[-1], catalog)
    present = [each for each in (*operations.own(), *operations.inherited()) if each.get("name") == "monitor"]
    if not present:
        operations.add(advice[0])
    advised_ms = {(role_of(each), interval_of(each)) for each in advice}
    if present and not any((role_of(each), interval_of(each)) in advised_ms for each in present):
        return []
    monitors = sorted(operations.named("monitor"), key=lambda each: role_of(each) != "unpromoted")
    advised = [each for each in monitors if (role_of(each), interval_of(each)) in advised_ms]
    intervals = shortened(_intervals(advised), _intervals(monitors), check)
    changes = []
    for monitor, interval in zip(advised, intervals, strict=True):
        if not present:
            changes.append(f"adds a monitor with the interval {interval}")
        elif interval != monitor.get("interval"):
            changes.append(f"shortens the monitor's interval from {monitor.get('interval')} to {interval}")
        monitor.set("interval", interval)
    if fence_guard.is_guarded(operations.primitive):
        fence_guard.add(configuration, operations.primitive)  # so that it covers a new monitor
    return [f"resource {name}: the new check {change}" for change in changes]


def _definitions(root: Element, name: str) -> list[Element]:
    """Return a primitive, followed by its template if it has one."""
    found = [each for each in root.iterfind(".//resources//primitive") if each.get("id") == name]
    templates = root.findall(".//resources/template")
    return found + [each for each in templates if found and each.get("id") == found[0].get("template")]


def _advised_monitors(definition: Element, catalog: Catalog) -> list[Element]:
    """Return the monitors that the YAML form gives this agent: the ordinary one, and that of the promoted role."""
    agent = {key: value for key in ("class", "provider", "type") if (value := definition.get(key))}
    empty = etree.Element("cib", {"validate-with": "none"})
    added = with_added(empty, {"resources": {"advised": {"agent": agent, "promotable": True}}}, catalog)
    return added.findall(".//op[@name='monitor']")


def _intervals(monitors: list[Element]) -> list[str]:
    return [each.get("interval", "") for each in monitors]
