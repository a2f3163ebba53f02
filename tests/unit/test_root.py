# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node is called."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from ha.root import NAME_IN_USE, Root


def test_a_node_that_runs_keeps_its_name(tmp_path: Path) -> None:
    """Else a worker that is started again takes itself for another node, or for none of the cluster's."""
    root = Root(str(tmp_path))
    assert root.node_name() == os.uname().nodename.lower()
    root.run_dir.mkdir(parents=True)
    (root.run_dir / NAME_IN_USE).write_text("n1\n")
    assert root.node_name() == "n1"
    assert root.node_name(anew=True) == os.uname().nodename.lower()


@pytest.mark.skipif(os.geteuid() == 0, reason="nothing keeps root out")
def test_who_is_kept_out_of_the_run_directory_gets_the_hosts_name(tmp_path: Path) -> None:
    root = Root(str(tmp_path))
    root.run_dir.mkdir(parents=True, mode=0)
    assert root.node_name() == os.uname().nodename.lower()
