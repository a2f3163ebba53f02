# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the nodes that a planned stop would get reset, because their sbd has lost its disks."""

from __future__ import annotations

from collections.abc import Collection

from msgspec import Struct
from msgspec.structs import replace

from ha.client.errors import ClientError
from ha.client.forecast.sbd_resets import nodes_on_lease, reset_by_absence
from ha.client.forecast.settings import read_settings
from ha.client.source.cluster_layer import current_view
from ha.client.source.optional import fencing_status
from ha.root import Root
from ha.stonith.model.sbd_lease import describe_reset

REMEDY = "repair the disk or its path first"


class Resets(Struct, frozen=True):
    """What sbd does about a stop. The default stands for nothing."""

    warning: str = ""
    others: tuple[str, ...] = ()
    """The nodes that are reset although they do not stop. No node is left then that could run a service."""


def resets_by_stop(root: Root, leaving: Collection[str] | None) -> Resets:
    """Return what sbd does if these nodes stop, or all for None. A failure to find that out is a warning too."""
    fencing = fencing_status(root)
    lacking = nodes_on_lease(fencing)
    if not lacking:
        return Resets()
    if leaving is None:
        return Resets(f"{describe_reset(lacking, 'the stop of all nodes')}; {REMEDY}")
    cause = f"the stop of {', '.join(leaving)}"
    try:
        view = current_view(root)
        members = view.names() if view is not None else ()
        settings, _ = read_settings(root, members)
    except ClientError as error:
        return Resets(f"sbd cannot read its disks on {', '.join(lacking)}, which {cause} may get reset: {error}")
    if not set(leaving) & set(members):
        return Resets()
    if reset := reset_by_absence(replace(settings, fencing=fencing), members, leaving):
        return Resets(f"{describe_reset(reset, cause)}; {REMEDY}", tuple(n for n in reset if n not in leaving))
    return Resets()
