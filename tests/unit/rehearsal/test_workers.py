# SPDX-License-Identifier: GPL-2.0-or-later
"""The worker processes of a rehearsal run none of the caller's code, and do not outlive the call."""

import contextlib
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.rehearsal.pool import Pool
from ha.client.rehearsal.run import rehearse
from ha.client.rehearsal.source import read_source
from ha.root import Root
from tests.unit.pe.small_cib import NOW, cib, primitive

pytestmark = pytest.mark.heavy

CIB = cib(resources=primitive("web"))
SCRIPT = f"""
import os, socket, threading
from ha.client.rehearsal.run import rehearse
from ha.root import Root

def run(**options):
    print(rehearse(Root(os.getcwd()), {CIB!r}, workers=1, **options).cases[0].name)

print("begun", flush=True)
socket.setdefaulttimeout(0.001)
"""


def output_of(folder, arguments, last_line):
    """Run the script, and return its output when all processes have closed that."""
    (folder / "script.py").write_text(text := SCRIPT + last_line)
    command = [sys.executable, *arguments]
    done = subprocess.run(command, input=text, cwd=folder, capture_output=True, text=True, timeout=300, check=False)
    return done.stdout + done.stderr


def workers():
    children = Path("/proc/thread-self/children").read_text().split()
    return [int(pid) for pid in children if b"rehearsal" in Path(f"/proc/{pid}/cmdline").read_bytes()]


@pytest.mark.parametrize(("arguments", "last_line"), [
    (["script.py"], "run()"),
    (["-m", "script"], "threading.Thread(target=run).start()"),
    (["-"], "os.close(0); run()"),
])  # fmt: skip
def test_a_script_without_a_main_guard_runs_once(short_path, arguments, last_line):
    assert output_of(short_path, arguments, last_line) == "begun\nlose n1\n"


def test_workers_end_silently_with_their_parent(short_path):
    assert output_of(short_path, ["-c", "import script"], "run(on_progress=lambda *_: os._exit(1))") == "begun\n"


def test_workers_have_the_lowest_priority_and_end_when_the_run_is_cancelled(short_path):
    priorities = []

    def cancel(done, total):
        if done:
            priorities.extend(os.getpriority(os.PRIO_PROCESS, pid) for pid in workers())
            raise ClientError(1, "cancelled")

    with pytest.raises(ClientError, match="cancelled"):
        rehearse(Root.choose(short_path), CIB, workers=1, on_progress=cancel)
    assert (priorities, workers()) == ([19], [])


def test_a_workers_exception_and_its_death_reach_the_caller(short_path):
    source = read_source(Root.choose(short_path), CIB)
    with contextlib.closing(Pool(1)) as pool:
        with pytest.raises(AssertionError, match="the source has checked it"):
            pool.settle(replace(source, cib=b"<other/>"), NOW)
        (pid,) = workers()
        os.kill(pid, signal.SIGKILL)
        with pytest.raises(ClientError, match="has died") as failure:
            pool.settle(source, NOW)
    assert failure.value.code == Exit.OS_ERROR
