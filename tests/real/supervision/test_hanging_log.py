# SPDX-License-Identifier: GPL-2.0-or-later
"""A log that hangs does not block rmd. A named pipe without a reader stands for a file on a frozen disk."""

import os
import signal

from tests.real.support.rmd_node import Node
from tests.real.support.waiting import wait_for

BEATING = {"command": "tests.real.support.workers:beating"}


def test_a_worker_is_replaced_while_its_log_hangs_and_the_lines_follow_later():
    with Node({"one": BEATING, "two": BEATING}).start() as node:
        rmd, one, two = node.rmd_pid, node.pid("one"), node.pid("two")
        log = node.root.log_dir / "one.log"
        log.unlink()
        os.mkfifo(log)
        os.kill(one, signal.SIGKILL)
        node.await_replacement("one", one)
        os.kill(two, signal.SIGSTOP)
        node.await_replacement("two", two)
        assert node.rmd_pid == rmd
        assert f"two (pid {two}) is hung" not in node.log()
        with open(os.open(log, os.O_RDONLY | os.O_NONBLOCK), "rb"):
            wait_for(lambda: f"two (pid {two}) is hung" in node.log(), "the queued lines are written")
