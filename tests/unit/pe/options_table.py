# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m tests.unit.pe.options_table` writes docs/reference/options.md from the option tables."""

from __future__ import annotations

from pathlib import Path

from ha.cib.language.daemon_options import BASE, CONTROLLER
from ha.cib.language.options import OPTIONS

DOCUMENT = Path(__file__).resolve().parents[3] / "docs" / "reference" / "options.md"
HEAD = """# Cluster options

What `crm_config` in the CIB may set: `crm_attribute --name OPTION --update VALUE`. A value that is not allowed counts
as absent. This page is made by
`python -m tests.unit.pe.options_table` from the tables in `ha/cib/language`.

## Values

These forms hold everywhere in the CIB. `crm_verify` and `ha config check` report any other value as an error.

| type | forms |
|---|---|
| boolean | `true`, `yes`, `on`, `y`, `1`; `false`, `no`, `off`, `n`, `0`; in any case |
| score | an integer, `INFINITY`, `+INFINITY` or `-INFINITY`, in capitals |
| duration | `90` (seconds), `500ms`, `0.5s`, `1.5min`, `2h`, or ISO 8601: `PT5M`, `P1D` |
| date | `2030-01-31`, `2030-031` or `2030-W05-4`, then optionally `18:00:00` and a zone (`Z`, `+01:00`) |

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
