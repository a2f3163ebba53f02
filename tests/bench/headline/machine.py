# SPDX-License-Identifier: GPL-2.0-or-later
"""Describes the machine and the software under test, without any path or host name."""

from __future__ import annotations

import os
import platform
import re
import shutil
import subprocess
from pathlib import Path

import ha


def find_peer(program: str) -> str | None:
    """Return the path of a program of Pacemaker or Corosync. PATH is not searched: it has our tools of those names."""
    return shutil.which(program, path="/usr/sbin:/usr/bin")


def _peer_version(program: str, option: str) -> str:
    path = find_peer(program)
    output = subprocess.run([path, option], capture_output=True, text=True, check=True).stdout if path else ""
    version = re.search(r"\d+(\.\d+)+", output)
    return version[0] if version else "(not installed)"


def describe_machine() -> str:
    processors = Path("/proc/cpuinfo").read_text()
    model = re.search(r"^model name\s*: (.+)", processors, re.MULTILINE)
    kind = "A virtual machine" if re.search(r"\bhypervisor\b", processors) else "A machine"
    memory_gb = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    kernel = ".".join(re.findall(r"\d+", platform.release())[:2])
    return (
        f"{kind} with {len(os.sched_getaffinity(0))} cores ({model[1] if model else platform.machine()}) and "
        f"{memory_gb:.0f} GB, Linux {kernel} and Python {platform.python_version()}, runs Heartbeat {ha.__version__} "
        f"and Pacemaker {_peer_version('pacemakerd', '--version')} with Corosync {_peer_version('corosync', '-v')}."
    )
