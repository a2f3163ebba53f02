# SPDX-License-Identifier: GPL-2.0-or-later
"""A process whose loop sleeps counts as runnable only while another of its threads is."""

import subprocess
import sys
from pathlib import Path

import pytest

from ha.apphbd.io.usage import usage_of
from tests.real.support.waiting import wait_for

CHILD = """
import sys, threading
def spin():
    while True:
        pass
threading.Thread(target=spin, daemon=True).start() if sys.argv[1] == "True" else None
print(flush=True)
sys.stdin.read()
"""


@pytest.mark.skipif(not Path("/proc/self/schedstat").exists(), reason="the kernel keeps no scheduler statistics")
@pytest.mark.parametrize("has_busy_thread", [False, True])
def test_a_busy_thread_makes_a_sleeping_process_runnable(has_busy_thread):
    command = [sys.executable, "-c", CHILD, str(has_busy_thread)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        stat = Path(f"/proc/{child.pid}/stat")

        def is_seen_while_its_loop_sleeps():
            return ") S " in stat.read_text() and usage_of(child.pid).is_runnable == has_busy_thread

        wait_for(is_seen_while_its_loop_sleeps, "the expected state")
