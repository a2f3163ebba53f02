# SPDX-License-Identifier: GPL-2.0-or-later
"""A node runs while its rmd has the pid file locked."""

import pytest

from ha.admin.lifecycle import is_running
from ha.client.errors import ClientError
from ha.rmd.io.pidfile import PidFile
from ha.root import Root


def test_only_a_locked_pid_file_counts(tmp_path):
    root = Root(str(tmp_path))
    assert not is_running(root)
    root.run_dir.mkdir(parents=True)
    (root.run_dir / "rmd.pid").write_text("1\n")
    assert not is_running(root)
    with PidFile(root.run_dir / "rmd.pid"):
        assert is_running(root)


def test_a_pid_file_that_cannot_be_opened_is_an_error(tmp_path):
    root = Root(str(tmp_path))
    (root.run_dir / "rmd.pid").mkdir(parents=True)
    with pytest.raises(
        ClientError, match=r"cannot find the state of this node: /.*rmd\.pid: Is a directory"
    ) as failure:
        is_running(root)
    assert failure.value.code == 1
