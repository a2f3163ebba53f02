# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node is asked in a drill, and what it answers. Both pass through crmd and lrmd as JSON that these do not read.

Nodes of later releases exchange them too, so they only gain fields, and these have defaults.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.cib.language.preflight import Preflight
from ha.lrm.msg import Resource

Program: TypeAlias = Literal["validate-all", "preflight"]
UNIT_UNREADABLE, OUT_OF_TIME = UNCHECKED_CODES = "drill-unit-unreadable", "drill-out-of-time"
PROGRAM_NAME = re.compile(r"(?i)bin(?!d)|exec|prog|daemon|cmd|command|script|httpd")
"""In the name of a parameter that names a program."""


class Subject(Struct, frozen=True, omit_defaults=True):
    """One resource, as it would run on this node."""

    resource: Resource
    parameters: dict[str, str] = {}
    meta: dict[str, str] = {}
    """The meta attributes for validate-all."""
    validation_timeout_ms: int = 0
    """0 if validate-all is not to be called."""
    is_urgent: bool = False
    """validate-all is called whatever the budget."""
    preflight: Preflight = Preflight()
    mounts: tuple[str, ...] = ()
    """The mount points of the resource and its predecessors. Nothing below them is examined."""
    supplied: tuple[str, ...] = ()
    """The paths and addresses that only the node with the running resource has."""
    creators: tuple[str, ...] = ()
    """The predecessors that may create files when they start."""
    may_run_unsealed: bool = False
    """validate-all is called even if the node cannot isolate it. Release 0.4.0 leaves it out then."""


class Control(Struct, frozen=True, omit_defaults=True):
    """A program that has failed on a standby, to be run here as if this node were that standby."""

    subject: Subject
    program: Program
    is_offline: bool = False
    """It runs without the node's addresses and services, as well as without the subject's mounts."""


class Plan(Struct, frozen=True, omit_defaults=True):
    salt: str
    limit_ms: int
    """No program is begun after this time."""
    subjects: tuple[Subject, ...] = ()
    controls: tuple[Control, ...] = ()
    budget_ms: int | None = None
    """The processor time for validate-all, which is called in the order of `subjects`."""


class Outcome(Struct, frozen=True, omit_defaults=True):
    """The end of validate-all or of a preflight command. Of the output, only `reason` leaves the node."""

    fate: Literal["passed", "failed", "timeout", "unusable", "skipped", "postponed"]
    """`unusable`: it cannot be executed. `skipped`: it does not apply. `postponed`: the time or the budget is spent."""
    reason: str = ""
    code: int = 0
    signature: int = 0
    """16 bits that are equal for two outputs that differ only in numbers and in the node's name."""
    names_supplied: bool = False
    """The output names something of the subject's `supplied`."""
    refused_writes: int = 0
    """How often the output complains of a read-only file system."""
    lacks_command: bool = False
    lacks_secret: bool = False


class Place(Struct, frozen=True, omit_defaults=True):
    """A file, folder, device or program that a parameter or a unit names."""

    path: str
    """Without secrets. For a device it may be a tag, such as UUID=..., and for a program a name on the PATH."""
    state: Literal["present", "missing", "silent", "supplied"]
    """`silent`: its file system does not answer. `supplied`: it is below one of the subject's mounts."""
    real: str = ""
    """The path without symbolic links."""
    mount: str = ""
    kind: Literal["file", "program", "folder", "device", "channel"] = "file"
    """`channel` is a socket or a pipe."""
    is_new: bool = False
    """It was created after the start of the resource, or of one of its `creators`, had begun on this node."""


class Facts(Struct, frozen=True, omit_defaults=True):
    """What a node has found out about one subject."""

    missing: str = ""
    """Why the agent or unit is not there."""
    unit_state: str = ""
    """The LoadState of a unit that exists and cannot be started, such as "masked"."""
    unknown_accounts: tuple[str, ...] = ()
    """The users and groups of the unit that the node lacks, such as "the user shop"."""
    command_to_disable: str = ""
    """Set if the service starts at boot."""
    unit_places: dict[str, Place] = {}
    """What the unit needs, by its setting and a number, such as "ExecStart 0"."""
    places: dict[str, Place] = {}
    """By the parameter's name. A further path in its value has a number too, such as "options 1"."""
    validation: Outcome | None = None
    preflight: Outcome | None = None
    trees: dict[str, int] = {}
    """For each path of `preflight.same`: its index in the report's `trees`."""
    unchecked: tuple[str, ...] = ()
    """A sentence for each part that could not be checked."""
    unchecked_codes: tuple[str, ...] = ()
    """The code of each of those sentences. Release 0.4.0 sends none."""


class Tree(Struct, frozen=True, omit_defaults=True):
    """A file, or a folder with all below it."""

    digests: dict[str, str] = {}
    """By absolute path. It is empty if there is no such file."""
    failure: str = ""
    """Why it cannot be compared."""


class Report(Struct, frozen=True, omit_defaults=True):
    facts: dict[str, Facts] = {}
    """By the id of each subject."""
    controls: tuple[Outcome, ...] = ()
    trees: tuple[Tree, ...] = ()
    key_id: str = ""
    """Only the digests of nodes with the same value can be compared."""
    mounts: tuple[str, ...] = ()
    """The mount points that may hold a service's data."""
    processor_ms: int = 0


def is_below(path: str, folders: Iterable[str]) -> bool:
    """Return True if the path is one of these folders, or is inside one."""
    return any(f"{path}/".startswith(f"{folder.rstrip('/')}/") for folder in folders)
