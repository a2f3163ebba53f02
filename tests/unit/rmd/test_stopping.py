# SPDX-License-Identifier: GPL-2.0-or-later
"""The signals that `rmd --stop` sends."""

import os
import signal
import subprocess

import pytest

from ha.lib import system_calls
from ha.rmd.io import stopping
from ha.rmd.io.pidfile import PidFile
from ha.root import Root


@pytest.mark.parametrize(("is_stopping", "expected"), [(False, [signal.SIGTERM]), (True, [])])
def test_a_node_is_asked_to_stop_only_once(tmp_path, monkeypatch, is_stopping, expected):
    """A second request would keep crmd from moving the resources away."""
    root, sent = Root(str(tmp_path)), []
    root.run_dir.mkdir(parents=True)
    (root.run_dir / "rmd.pid").touch()
    if is_stopping:
        (root.run_dir / stopping.STOP_ASKED).touch()
    monkeypatch.setattr(system_calls, "pidfd_send_signal", lambda _, number: sent.append(number))
    monkeypatch.setattr(stopping, "TAKEOVER_WAIT_MS", 0)
    with subprocess.Popen(["true"]) as rmd:
        stopping.stop_and_wait(root, rmd.pid)
    assert sent == expected


def test_a_stop_request_is_left_only_for_a_successor_that_has_not_appeared(tmp_path):
    root = Root(str(tmp_path))
    root.run_dir.mkdir(parents=True)
    request, pid_file = root.run_dir / stopping.STOP_ASKED, root.run_dir / "rmd.pid"
    assert (stopping.leave_stop_request(root), request.exists()) == (None, False)
    with PidFile(pid_file):
        assert (stopping.leave_stop_request(root), request.exists()) == (os.getpid(), False)
    pid_file.write_text("4711\n")
    assert (stopping.leave_stop_request(root), request.exists()) == (None, True)
