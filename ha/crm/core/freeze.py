# SPDX-License-Identifier: GPL-2.0-or-later
"""no-quorum-policy=freeze: a partition without quorum restarts what it has, and takes nothing else (P1).

For the policy engine it has all that may be active there. That includes a resource whose probe has failed, and one that
has migrated to the other side: these are stopped, and must not be started again.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.crm.model.history import is_held

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd


def in_doubt(crmd: Crmd) -> frozenset[str]:
    """Resources that a transition which begins now must not start."""
    view, nodes = crmd.context.view, crmd.status.copy.nodes
    if view is None or view.quorate or not crmd.ground.configuration.freezes:
        return frozenset()
    here = [(node, name) for node in view.names() for name in crmd.status.active_on(node)]
    held = {name for node, name in here if is_held(nodes[node].resources[name].operations.values())}
    return frozenset(name for _, name in here) - held
