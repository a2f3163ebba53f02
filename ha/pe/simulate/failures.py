# SPDX-License-Identifier: GPL-2.0-or-later
"""Updates the fail counts in a simulated CIB."""

from __future__ import annotations

import time

from lxml.etree import _Element as Element

from ha.cib.language.history import NOT_RUNNING
from ha.cib.language.values import integer
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.simulate.item import Item


def count_failure(cib: EditedCib, state: Element, key: tuple[str, str, int], exit_code: int, fatal: bool) -> list[Item]:
    """Increment an operation's fail count, or set it to INFINITY if `fatal`, and record the time of the failure.

    Return a report item for each attribute that was set. Do nothing if `exit_code` is not a failure.
    """
    resource_id, task, interval = key
    if exit_code == 0 or (exit_code == NOT_RUNNING and interval == 0):
        return []
    suffix = f"{resource_id}#{task}_{interval}"
    name = f"fail-count-{suffix}"
    count = integer(cib.transient(state, name)) or 0
    items = []
    for attribute, value in (
        (name, "INFINITY" if fatal else str(count + 1)),
        (f"last-failure-{suffix}", str(int(time.time()))),
    ):
        path = state.getroottree().getpath(state)
        id = str(state.get("id"))
        text = f"Injecting attribute {attribute}={value} into {path} '{id}'"
        attributes = {"name": attribute, "value": value, "node_path": path, "cib_node": id}
        items.append(Item(text, "inject_attr", attributes))
        cib.set_transient(state, attribute, value)
    return items
