# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m tests.unit.pe.options_table`: writes docs/options.md from the tables that shells are told, too."""

from __future__ import annotations

from pathlib import Path

from ha.cib.language.options import OPTIONS
from ha.cli.daemon_metadata import BASE, CONTROLLER

DOCUMENT = Path(__file__).resolve().parents[3] / "docs" / "options.md"
HEAD = """# Cluster options

What `crm_config` in the CIB may set: `crm_attribute --name OPTION --update VALUE`. A value that is not allowed counts
as absent. Times are numbers with `ms`, `s`, `min` or `h` (seconds without), or ISO 8601 durations. This page is made by
`python -m tests.unit.pe.options_table` from `ha/cib/language/options.py` and `ha/cli/daemon_metadata.py`.

## What is to run where

The policy engine heeds these. The older name is accepted where the present one is not set.

| option | default | unit | older name | meaning |
|---|---|---|---|---|
"""
OTHERS = """
## The cluster itself

| option | default | unit | meaning |
|---|---|---|---|
"""


def document() -> str:
    rows = []
    for option in OPTIONS.values():
        default = f"`{option.default}`" if option.default else "(none)"
        older = f"`{option.older_name}`" if option.older_name else ""
        meaning = option.meaning[:1].upper() + option.meaning[1:].replace("|", "\\|")
        rows.append(f"| `{option.name}` | {default} | {option.unit} | {older} | {meaning} |\n")
    others = [f"| `{o.name}` | `{o.default}` | {o.type} | {o.meaning} |\n" for o in (*CONTROLLER, *BASE)]
    return HEAD + "".join(rows) + OTHERS + "".join(others)


if __name__ == "__main__":
    DOCUMENT.write_text(document())
