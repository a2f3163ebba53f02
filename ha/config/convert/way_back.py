# SPDX-License-Identifier: GPL-2.0-or-later
"""Examines what the Pacemaker on this node would make of the cib.xml that the node keeps for it."""

from __future__ import annotations

from functools import partial

from lxml import etree
from msgspec import Struct

from ha.cib.io import pacemaker_schemas
from ha.cib.model.pacemaker_copy import adapt, newest_schema
from ha.config.convert import extensions
from ha.config.convert.cib_text import read
from ha.config.convert.model import Remark, Remarks
from ha.root import Root


class WayBack(Struct, frozen=True):
    obstacles: tuple[Remark, ...]
    """Why Pacemaker would not start, would not validate the CIB, or could not run a resource."""
    remarks: tuple[Remark, ...]
    """The settings that would lose their effect, or get another form."""


def examine(root: Root, cib: bytes) -> WayBack:
    """Return what would become of `cib` under this node's Pacemaker. Raises ConversionError if it is not a CIB."""
    copy = read(("the CIB", cib))
    obstacles, remarks = Remarks(), Remarks()
    schemas = pacemaker_schemas.names(root)
    for note in adapt(copy, schemas, partial(pacemaker_schemas.violation, root)):
        report = {"rewritten": remarks.changed, "dropped": remarks.lost, "rejected": obstacles.lost}[note.outcome]
        report(note.element, note.what, note.remedy)
    _check_schema(root, copy, schemas, obstacles)
    for pair in copy.iterfind("configuration/crm_config/cluster_property_set/nvpair"):
        extensions.remark_on_option(pair, remarks)
        extensions.remark_on_watchdog(pair, obstacles)
    extensions.remark_on_agents(copy, obstacles)
    extensions.remark_on_meta_attributes(copy, remarks)
    if newest_schema(schemas) < (3, 10):
        extensions.remark_on_later_settings(copy, remarks)
    return WayBack(tuple(obstacles.made), tuple(remarks.made))


def _check_schema(root: Root, copy: etree._Element, schemas: list[str], obstacles: Remarks) -> None:
    schema = copy.get("validate-with")
    if not schemas:
        what = f"it is not installed: {root.path(pacemaker_schemas.FOLDER)} has no schemas"
        obstacles.lost("Pacemaker", what, "install the package pacemaker")
    elif schema != "none" and (violation := pacemaker_schemas.violation(root, copy)):
        what = f"Pacemaker's schema {schema} rejects the configuration: {violation}"
        obstacles.lost(copy, what, "remove what this release of Pacemaker lacks, or upgrade it")
