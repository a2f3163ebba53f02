# SPDX-License-Identifier: GPL-2.0-or-later
"""How a node's name is determined."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from ha.root import NAME_IN_USE, Root


def test_a_running_node_keeps_its_name(tmp_path: Path) -> None:
    """Otherwise a restarted worker would use the name of another node, or of no cluster node."""
    root = Root(str(tmp_path))
    assert root.node_name() == os.uname().nodename.lower()
    root.run_dir.mkdir(parents=True)
    (root.run_dir / NAME_IN_USE).write_text("n1\n")
    assert root.node_name() == "n1"
    assert root.node_name(anew=True) == os.uname().nodename.lower()


@pytest.mark.skipif(os.geteuid() == 0, reason="nothing keeps root out")
def test_without_access_to_the_run_directory_the_host_name_is_used(tmp_path: Path) -> None:
    root = Root(str(tmp_path))
    root.run_dir.mkdir(parents=True, mode=0)
    assert root.node_name() == os.uname().nodename.lower()


def test_a_program_can_subclass_root_as_in_the_first_release() -> None:
    class Named(Root):
        def __init__(self, name: str) -> None:
            super().__init__(f"/srv/{name}")

    assert Named("a") == Root("/srv/a") and repr(Named("a")) == "Root('/srv/a')"
