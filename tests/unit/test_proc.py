# SPDX-License-Identifier: GPL-2.0-or-later
"""The users of /proc cope with a real process of any name, while it lives, as a zombie, and when it is gone."""

import os
import resource
import socket
import subprocess

import pytest

from ha.apphbd.io.ancestry import descends
from ha.apphbd.io.registrations import begun
from ha.apphbd.io.usage import usage_of
from ha.cib.io.lock import start_time
from ha.ipc import codec
from ha.ipc.journal import Journal
from ha.lib import proc
from ha.logd.msg import RECORDS_SOCKET
from ha.playground.power import parents
from ha.rmd.io.evidence import describe_process
from ha.root import Root
from ha.runner.process import start_ticks
from ha.toolsd.caller import ProcessProfile


@pytest.mark.parametrize("name", [b"Donn\xe9es", b"a) Z 1 (b", b"a\nb\n", b"a\rb\rState: x", "a\u2028b".encode(), b" "])
def test_a_process_of_any_name(name):
    command = ["sh", "-c", 'printf %s "$0" >/proc/$$/comm; echo; read line', name]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        pid, process = child.pid, proc.Process(child.pid)
        assert process.name() == process.stat().name == name.decode(errors="backslashreplace")
        assert os.fsencode(process.arguments()[-1]) == name and process.title().endswith(process.name())
        assert parents()[pid] == os.getpid() and descends(pid, os.getpid())
        assert begun(pid) == start_time(pid) == start_ticks(pid) > 0
        assert describe_process(pid).startswith(("state S", "state R", "state D"))
        assert ProcessProfile(pid).limits[resource.RLIMIT_NOFILE] == resource.getrlimit(resource.RLIMIT_NOFILE)

        child.kill()
        os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
        assert begun(pid) == start_time(pid) == 0 and start_ticks(pid) and pid not in parents()
        with pytest.raises((*proc.GONE, PermissionError)):
            ProcessProfile(pid)

    assert (begun(pid), start_time(pid), start_ticks(pid), usage_of(pid)) == (0, 0, None, None)
    assert describe_process(pid) == "state unknown" and not descends(pid, os.getpid())


def test_an_empty_file_means_that_the_process_is_gone(tmp_path):
    (tmp_path / "7").mkdir()
    process = proc.Process(7, tmp_path)
    for name, read in {"stat": process.stat, "limits": lambda: process.limits(-1)}.items():
        (tmp_path / "7" / name).touch()
        with pytest.raises(ProcessLookupError):
            read()


def test_a_long_file_is_read_up_to_the_limit(tmp_path):
    (tmp_path / "a").write_bytes(bytes(100_000))
    assert (len(proc.read(tmp_path / "a")), len(proc.read(tmp_path / "a", 70_000))) == (100_000, 70_000)


def test_an_ordinary_control_group_stays_as_earlier_releases_have_stored_it():
    path = r"/sys/fs/cgroup/a\x2db.slice/r-a%2Eb"
    assert proc.escaped(path) == proc.unescaped(path) == path


def test_a_path_that_is_not_utf_8_can_be_logged(short_path):
    root = Root.choose(short_path)
    root.run_dir.mkdir(parents=True)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as logd:
        logd.bind(root.socket_address(RECORDS_SOCKET))
        journal = Journal("lrmd", "n1", root)
        journal.write("info", os.fsdecode(b"/Donn\xe9es"), 0)
        journal.close()
        assert codec.decode(logd.recv(4096, socket.MSG_DONTWAIT)).text == r"/Donn\udce9es"
