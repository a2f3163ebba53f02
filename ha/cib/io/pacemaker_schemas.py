# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB schemas of the Pacemaker that is installed on a node."""

from __future__ import annotations

from lxml import etree

from ha.root import Root

FOLDER = "/usr/share/pacemaker"


def names(root: Root) -> list[str]:
    """Return the names of the schemas, such as pacemaker-3.9. There are none without Pacemaker."""
    return [path.stem for path in root.path(FOLDER).glob("pacemaker-[0-9]*.rng")]


def violation(root: Root, cib: etree._Element) -> str:
    """Return why the installed schema that a <cib> names rejects it, or "" if the CIB is valid."""
    path = root.path(FOLDER) / f"{cib.get('validate-with')}.rng"
    try:
        schema = etree.RelaxNG(file=str(path))
    except etree.RelaxNGParseError as error:
        return f"cannot read {path}: {error}"
    if schema.validate(etree.fromstring(etree.tostring(cib))):  # validation registers the ids in its document
        return ""
    return "; ".join(dict.fromkeys(entry.message for entry in schema.error_log)) or "a reference or id is invalid"
