# SPDX-License-Identifier: GPL-2.0-or-later
"""crm_mon without -1 redraws as soon as its CIB file changes, without waiting for the interval."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from ha.cli.compat.crm_mon.changes import changes_of_file

INTERVAL_S = 60.0


@pytest.mark.parametrize("how", ["written in place", "replaced"])
def test_a_changed_file_is_drawn_again(tmp_path: Path, how: str) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_text("<cib/>")
    changes = changes_of_file(cib, INTERVAL_S)
    assert next(changes) == ""
    began = time.monotonic()
    if how == "replaced":
        (tmp_path / "new").write_text('<cib epoch="1"/>')
        (tmp_path / "new").replace(cib)
    else:
        cib.write_text('<cib epoch="1"/>')
    assert next(changes) == ""
    assert time.monotonic() - began < INTERVAL_S / 2


def test_changes_to_other_files_cause_no_redraw(tmp_path: Path) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_text("<cib/>")
    changes = changes_of_file(cib, 0.3)
    next(changes)
    began = time.monotonic()
    (tmp_path / "other.xml").write_text("<cib/>")
    next(changes)
    assert time.monotonic() - began >= 0.3
