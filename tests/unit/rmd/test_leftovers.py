# SPDX-License-Identifier: GPL-2.0-or-later
"""What a starting node keeps of its last run's state in /run and in shared memory."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from ha.rmd.io.leftovers import discard_leftovers, shared_memory_files
from ha.root import Root
from ha.runner.spool import Spool


@pytest.fixture
def root(short_path):
    """A stopped node that has run."""
    root = Root.choose(short_path)
    for path in (root.state("ccm") / "state", root.state("heartbeat") / "hb_generation", root.cib_dir / "journal"):
        path.parent.mkdir(parents=True)
        path.touch()
    spool = Spool(root.run_dir / "lrm")
    spool.boot()
    spool.keep("view", b"7")
    spool.keep("resource:web", b"started")
    segment = Path(f"/dev/shm{root.shared_memory('cib')}")
    segment.touch()
    yield root
    segment.unlink(missing_ok=True)


@pytest.mark.parametrize(
    ("removed", "records", "has_cib"),
    [
        ([], ["node-started", "resource:web"], True),
        (["ccm"], ["node-started", "resource:web"], True),
        (["heartbeat"], ["node-started", "resource:web"], True),
        (["crm"], ["node-started", "resource:web"], False),
        (["ccm", "heartbeat", "crm"], [], False),
    ],
)
def test_volatile_state_stays_only_with_its_durable_state(root, removed, records, has_cib):
    for name in removed:
        shutil.rmtree(root.state(name))
    discard_leftovers(root)
    spool = Spool(root.run_dir / "lrm")
    spool.boot()
    assert (sorted(spool.records()[0]), bool(shared_memory_files(root))) == (records, has_cib)


def test_a_state_directory_that_cannot_be_read_does_not_count_as_new(root, capfd):
    for name in ("ccm", "heartbeat", "crm"):
        shutil.rmtree(root.state(name))
        root.state(name).symlink_to(name)
    discard_leftovers(root)
    assert shared_memory_files(root)
    assert "cannot discard the state of this node's last run" in capfd.readouterr().err
