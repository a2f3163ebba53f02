# SPDX-License-Identifier: GPL-2.0-or-later
"""Lists the resources without loading the code that changes them. `ha.client.resources` offers this verb."""

from __future__ import annotations

from ha.client.editing.draft import Draft
from ha.client.editing.editor import Editor
from ha.client.plan.current import current_cib
from ha.client.status.known_state import as_far_as_known
from ha.client.status.model import ResourceStatus
from ha.client.status.resources import resource_statuses
from ha.root import Root


def statuses(root: Root, *, node: str | None = None) -> list[ResourceStatus]:
    """Return each primitive once, with its state; with `node`, only those that are active there."""
    editor = Editor(Draft(current_cib(root)))
    name = editor.node(node) if node else None
    found = resource_statuses(as_far_as_known(root, editor.cluster))
    return [each for each in found if name is None or name in each.nodes]
