# SPDX-License-Identifier: GPL-2.0-or-later
"""The console's table of remedies names only problem codes that exist."""

import re
from pathlib import Path

from ha.mgmtd.routes.console import FOLDER

REFERENCE = Path(__file__).parents[3] / "docs" / "reference" / "problems.md"


def test_each_code_of_the_remedies_is_in_the_reference_and_has_one_row():
    rows = re.findall(r'^  \[\[(".*?")\], ', (FOLDER / "remedies.js").read_text(), re.MULTILINE)
    codes = re.findall(r'"([^"]+)"', " ".join(rows))
    assert "node-standby" in codes and len(codes) == len(set(codes))
    assert [code for code in codes if f"`{code}`" not in REFERENCE.read_text()] == []
