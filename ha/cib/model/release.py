# SPDX-License-Identifier: GPL-2.0-or-later
"""Detects a CIB that was written by a later release than this one.

The indicator is the schema, `validate-with`. A release that adds something which earlier ones must not ignore uses a
new major schema number, set by `cibadmin --upgrade`. `crm_feature_set` is unsuitable: crmsh and pcs choose their syntax
by it, and a CIB from Pacemaker can have any value.

A node still stores and replicates such a CIB, and executes the DC's actions. It runs the scheduler on it only to stop
resources after losing quorum, because the other nodes rely on that to avoid split brain.
"""

from __future__ import annotations

import re

from ha.cib.language.parse import parse_own
from ha.cib.language.survivor import read_survivor

NEWEST_SCHEMA_MAJOR = 4
_SCHEMA = re.compile(rb'<cib\b[^>]*? validate-with="(pacemaker-(\d{1,3})\.\d{1,3})"')

_WITHOUT_QUORUM = re.compile(rb'<cib\b[^>]*? have-quorum="0"')


def too_new(xml: bytes) -> str:
    """Return a message if the CIB whose canonical text begins with `xml` has a schema of a later release, and ""
    otherwise.
    """
    schema = _SCHEMA.match(xml)
    if schema is None or int(schema[2]) <= NEWEST_SCHEMA_MAJOR:
        return ""
    return (
        f"the CIB was written by a later release (its schema is {schema[1].decode()}; this node supports up to "
        f"pacemaker-{NEWEST_SCHEMA_MAJOR}.x): upgrade this node"
    )


def why_not_schedulable(xml: bytes) -> str:
    """Return why the scheduler must not run on this CIB, or "".

    A too new CIB is still scheduled if it has no quorum, which is also true of the survivor of two nodes.
    """
    why = too_new(xml)
    return "" if why and (_WITHOUT_QUORUM.match(xml) or read_survivor(parse_own(xml)) is not None) else why
