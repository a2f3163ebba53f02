# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a CIB is of a later release than this one.

The CIB's feature version is its schema, `validate-with`. A release that adds what earlier ones must not overlook gives
it a schema of a new major number, which `cibadmin --upgrade` writes. `crm_feature_set` cannot serve: it is what crmsh
and pcs choose their words by, and a CIB from Pacemaker has any.

A node keeps and replicates such a CIB as it is, and carries out a DC's orders. It decides nothing on it, but what it
has to stop without quorum: the others count on that (P1).
"""

from __future__ import annotations

import re

NEWEST_SCHEMA_MAJOR = 4
_SCHEMA = re.compile(rb'<cib\b[^>]*? validate-with="(pacemaker-(\d{1,3})\.\d{1,3})"')

_WITHOUT_QUORUM = re.compile(rb'<cib\b[^>]*? have-quorum="0"')


def too_new(xml: bytes) -> str:
    """Why this release does not understand the CIB that begins so, as the cib writes it; "" when it does."""
    schema = _SCHEMA.match(xml)
    if schema is None or int(schema[2]) <= NEWEST_SCHEMA_MAJOR:
        return ""
    return (
        f"the CIB was written by a later release (its schema is {schema[1].decode()}; this node supports up to "
        f"pacemaker-{NEWEST_SCHEMA_MAJOR}.x): upgrade this node"
    )


def why_not_to_decide(xml: bytes) -> str:
    """As `too_new`, but "" where the DC has written that it has no quorum."""
    return "" if _WITHOUT_QUORUM.match(xml) else too_new(xml)
