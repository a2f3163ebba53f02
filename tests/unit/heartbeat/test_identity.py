# SPDX-License-Identifier: GPL-2.0-or-later
"""The generation and UUID survive a switch between Heartbeat 3.0.6 and this product, in both directions."""

from __future__ import annotations

from pathlib import Path

import pytest

from ha.heartbeat.io.identity import share
from ha.root import Root


@pytest.mark.parametrize(("ours", "kept"), [(None, "700"), ("650", "700"), ("900", "900")])
def test_the_greater_generation_is_kept_for_both(short_path: Path, ours: str | None, kept: str) -> None:
    root = Root.choose(str(short_path))
    folder = root.state("heartbeat")
    folder.mkdir(parents=True)
    (root.state_dir / "hb_generation").write_text("            700\n")
    (root.state_dir / "hb_uuid").write_bytes(bytes(range(16)))
    if ours is not None:
        (folder / "hb_generation").write_text(f"{ours:>15}\n")
    share(root)
    assert (folder / "hb_generation").read_text() == f"{kept:>15}\n"
    assert (folder / "hb_uuid").read_bytes() == bytes(range(16))
    (root.state_dir / "hb_generation").write_text("            901\n")  # a Heartbeat 3.0.6 starts here
    share(root)
    assert (folder / "hb_generation").read_text() == "            901\n"


def test_a_node_that_never_ran_heartbeat_3_is_left_unchanged(short_path: Path) -> None:
    share(Root.choose(str(short_path)))
    assert list(short_path.iterdir()) == []
