# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether a file that a node lacks would keep a resource from starting there. Pure functions."""

from __future__ import annotations

import re

from ha.client.drill.supplies import Supplies
from ha.drill.model import PROGRAM_NAME, Place, is_below

_VOLATILE = ("/run", "/var/run", "/var/lock", "/var/log", "/var/cache", "/dev/shm", "/proc", "/sys")
_VOLATILE_SUFFIXES = (".pid", ".log", ".lock", ".sock", ".socket", ".state")
_INSTALLED = ("/etc", "/usr", "/opt")
_INPUT_NAME = re.compile(r"(?i)conf|cfg|cert|key|template")
_OUTPUT_NAME = re.compile(
    r"(?i)pid|(?<!cata)log(?!i[cn])|(?<!b)lock|sock|state|status|tmp|temp|cache|rundir|outfile|output|errfile"
    r"|^(link|md_dev|raiddev|crypt_dev)$"
)
"""In the name of a parameter that names what the resource creates."""


def is_deficient(key: str, here: Place, there: Place | None) -> bool:
    """Return True if the place is missing, does not answer, or cannot be executed although the reference's can."""
    if here.state != "present":
        return here.state != "supplied"
    is_program = there is not None and there.kind == "program" and PROGRAM_NAME.search(key) is not None
    return is_program and here.kind == "file"


def is_supplied(here: Place, there: Place | None, supplies: Supplies) -> bool:
    """Return True if a predecessor may create the place that is `here` on the standby and `there` on the reference."""
    paths = [path for each in (here, there) if each is not None for path in (each.path, each.real) if path]
    if any(is_below(path, (*supplies.mounts, *supplies.paths)) for path in paths):
        return True
    is_device = any(path.startswith("/dev/") for path in paths) or here.kind == "device"
    return (there is not None and there.state == "supplied") or (is_device and bool(supplies.creators))


def is_created_by_a_start(key: str, there: Place) -> bool:
    """Return True if the reference has the place only because the resource runs there, as far as one can tell."""
    paths = (there.path, there.real)
    if there.is_from_start or there.kind == "channel":
        return True
    if any(is_below(x, _VOLATILE) or x.endswith(_VOLATILE_SUFFIXES) for x in paths):
        return True
    is_whole_value = " " not in key
    if there.kind == "program" or (is_whole_value and (_INPUT_NAME.search(key) or PROGRAM_NAME.search(key))):
        return False
    return bool(_OUTPUT_NAME.search(key)) or (there.is_new and not is_below(there.real, _INSTALLED))
