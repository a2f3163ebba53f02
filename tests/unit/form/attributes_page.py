# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m tests.unit.form.attributes_page` updates docs/reference/attributes.md from the table of meta attributes.

The table decides which rows each section has, and their defaults. A new row gets the table's short meaning, which you
can then extend on the page with details and links.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from ha.cib.language.meta_attribute import MetaAttribute, Topic
from ha.cib.language.meta_attributes import (
    ALERT_META,
    OPERATION_META,
    Table,
    about,
)

DOCUMENT = Path(__file__).resolve().parents[3] / "docs" / "reference" / "attributes.md"
ONLY_IN_XML = {"name", "prereq"}
"""The attributes of <op> that cannot be meta attributes."""
TABLES = {
    "### Starting and placement": about(Topic.PLACEMENT),
    "### Failures": about(Topic.FAILURES),
    "### Checks and limits": about(Topic.CHECK, Topic.LIMIT),
    "### Preflight": about(Topic.PREFLIGHT),
    "### Groups": about(Topic.GROUP),
    "### Clones": about(Topic.CLONE),
    "### Fence devices": about(Topic.FENCE_DEVICE),
    "### Guest nodes and bundles": about(Topic.GUEST, Topic.CONTAINER),
    "### Attributes that you do not set": about(Topic.INTERNAL),
    "## Operation attributes": {name: row for name, row in OPERATION_META.items() if row.topic is Topic.OPERATION},
    "The following stand under": {
        name: row for name, row in OPERATION_META.items() if row.topic is not Topic.OPERATION
    },
    "## Meta attributes of alerts": ALERT_META,
}
"""The rows of each table of the page, by the start of a line before it."""
_ROWS = re.compile(r"(?m)(^\| `.*\n)+")


def updated(page: str) -> str:
    for start, table in TABLES.items():
        rows = _ROWS.search(page, page.index(f"\n{start}"))
        page = page[: rows.start()] + "".join(_updated_rows(rows[0], table)) + page[rows.end() :]
    return page


def _updated_rows(rows: str, table: Table) -> Iterator[str]:
    missing = dict(table)
    for line in rows.splitlines():
        cell, default, meaning = line.strip("| ").split(" | ")
        names = [name for name in re.findall("`(.+?)`", cell) if name in missing or name in ONLY_IN_XML]
        for name in names:
            if name in missing:
                default = _default(missing.pop(name), default)
        if names:
            yield f"| `{'`, `'.join(names)}` | {default} | {meaning} |\n"
    for name, row in missing.items():
        yield f"| `{name}` | {_default(row, 'None')} | {row.meaning} |\n"


def _default(row: MetaAttribute, on_page: str) -> str:
    """Return the cell for the default. Where the table has none, the page may describe it in words."""
    if row.default:
        return f"`{row.default}`"
    return "None" if on_page.startswith("`") else on_page


if __name__ == "__main__":
    DOCUMENT.write_text(updated(DOCUMENT.read_text(encoding="utf-8")), encoding="utf-8")
