# SPDX-License-Identifier: GPL-2.0-or-later
"""Process and memory descriptors behave alike on a Python that has the calls and on one built without them."""

from __future__ import annotations

import errno
import fcntl
import os
import select
import signal
import subprocess

import pytest

from ha.lib import system_calls
from ha.rmd.daemon import EXIT_FAILED, main_cli


@pytest.fixture(autouse=True, params=["as built", "without the calls"])
def python_build(request, monkeypatch):
    if request.param == "without the calls":
        for module, name in ((os, "pidfd_open"), (signal, "pidfd_send_signal"), (os, "memfd_create")):
            monkeypatch.delattr(module, name, raising=False)


def test_the_python_is_accepted():
    assert system_calls.lacking() == ""


def test_a_process_is_signalled_and_its_exit_is_seen():
    with subprocess.Popen(["sleep", "30"]) as child, open(system_calls.pidfd_open(child.pid), "rb") as pidfd:
        assert not os.get_inheritable(pidfd.fileno())
        assert select.select([pidfd], [], [], 0)[0] == []
        system_calls.pidfd_send_signal(pidfd.fileno(), signal.SIGKILL)
        assert select.select([pidfd], [], [], 10)[0] == [pidfd]
        assert child.wait() == -signal.SIGKILL
        with pytest.raises(ProcessLookupError):
            system_calls.pidfd_send_signal(pidfd.fileno(), signal.SIGKILL)
    with pytest.raises(ProcessLookupError):
        system_calls.pidfd_open(child.pid)


def test_a_huge_pid_is_not_truncated_to_that_of_a_live_process():
    with pytest.raises(OverflowError):
        system_calls.pidfd_open(2**32 + os.getpid())


def test_a_memory_file_can_be_sealed():
    flags = system_calls.MFD_CLOEXEC | system_calls.MFD_ALLOW_SEALING
    with open(system_calls.memfd_create("sealed", flags), "r+b") as file:
        assert os.readlink(f"/proc/self/fd/{file.fileno()}").startswith("/memfd:sealed")
        assert not os.get_inheritable(file.fileno())
        file.truncate(8)
        for seal, size in ((system_calls.F_SEAL_SHRINK, 4), (system_calls.F_SEAL_GROW, 16)):
            fcntl.fcntl(file, system_calls.F_ADD_SEALS, seal)
            with pytest.raises(PermissionError):
                file.truncate(size)
        fcntl.fcntl(file, system_calls.F_ADD_SEALS, system_calls.F_SEAL_SEAL)
        with pytest.raises(PermissionError):
            fcntl.fcntl(file, system_calls.F_ADD_SEALS, system_calls.F_SEAL_GROW)


def test_a_kernel_without_pidfd_is_refused(short_path, monkeypatch, capsys):
    def unknown_call(pid):
        raise OSError(errno.ENOSYS, os.strerror(errno.ENOSYS))

    monkeypatch.setenv("HA_ROOT", str(short_path))
    monkeypatch.setattr(system_calls, "pidfd_open", unknown_call)
    assert main_cli(["--check"]) == EXIT_FAILED
    assert "pidfd_open: Function not implemented: Linux 5.3 or newer is needed" in capsys.readouterr().err
