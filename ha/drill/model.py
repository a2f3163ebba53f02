# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node is asked in a drill, and what it answers. Both pass through crmd and lrmd as JSON that these do not read.

A drill has up to three rounds. In the first, each node reports `Facts`, and the node with the running resource adds
its `Use`. In the second, that node and the standbys report their `Holdings` of what the `Use` lists. Ports are knocked
on in the second round, and for comparison in the third. PostgreSQL takes two more rounds: its primary reports its
`ServerFacts`, and then the other nodes do.

Nodes of later releases exchange these records too, so they only gain fields, and these have defaults.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Literal, TypeAlias

from msgspec import Struct, field

from ha.cib.language.preflight import Preflight
from ha.lrm.msg import Resource
from ha.postgresql.needs import Access, Lacks, Needs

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
    creator_agents: tuple[Resource, ...] = ()
    """Those of `creators` that may be units."""
    wants_use: bool = False
    """The resource runs on this node, and has a standby."""
    own_mount: str = ""
    """The mount point of a file system that only one node may mount."""


class Listener(Struct, frozen=True, omit_defaults=True):
    """A socket that waits for clients."""

    protocol: Literal["tcp", "udp"]
    address: str
    port: int
    program: str = ""
    """The name of a process that has it open."""
    service: str = ""
    """The unit or the resource to which that process belongs."""


class Use(Struct, frozen=True, omit_defaults=True):
    """What a running service uses. Files that its start or its predecessors supply are left out."""

    accounts: tuple[str, ...] = ()
    """The users and groups of its processes, without root, such as "user shop"."""
    owners: dict[str, str] = {}
    """For each of `accounts` that owns files on one of the subject's mounts: that mount point."""
    user: str = ""
    """The user of all its processes, if that is not root."""
    inputs: tuple[str, ...] = ()
    """The files in its command lines."""
    settings: tuple[str, ...] = ()
    """The files that should have the same meaning on a standby: its configuration, and programs without a package."""
    named: tuple[str, ...] = ()
    """Further files and folders that should exist on a standby, such as certificates."""
    read_by_root: tuple[str, ...] = ()
    """The files that systemd reads for it."""
    packages: tuple[str, ...] = ()
    rival_units: tuple[str, ...] = ()
    """For an OCF resource: the units by which systemd might start the same program."""
    listeners: tuple[Listener, ...] = ()
    neighbours: tuple[Listener, ...] = ()
    """The sockets of other programs on the same ports, which evidently do not disturb it."""
    memory_kib: int = 0
    gap: str = ""
    """What is missing in this record, and why."""


class HeldFile(Struct, frozen=True, omit_defaults=True):
    digest: str = ""
    """For one of `Use.settings`. Comment lines, spacing, and the nodes' own names and addresses do not count."""
    is_closed: bool = False
    """Its mode does not let `Use.user` read it."""
    expires_at_s: int = 0
    """For a certificate."""


class Holdings(Struct, frozen=True, omit_defaults=True):
    """What one node has of the things that a `Use` lists. What it lacks has no entry."""

    ids: dict[str, int] = {}
    files: dict[str, HeldFile] = {}
    versions: dict[str, str] = {}
    package_manager: str = ""
    enabled_rivals: tuple[str, ...] = ()
    """Those of `Use.rival_units` that start at boot although they do not run now, and so serve nothing else."""
    listeners: tuple[Listener, ...] = ()
    """Its sockets on the ports of the `Use`."""
    gap: str = ""
    """Why the files or the packages could not be examined."""


class Interface(Struct, frozen=True, omit_defaults=True):
    addresses: tuple[str, ...] = ()
    """With their prefix lengths, and without those that are valid only on the link."""
    is_software: bool = False
    """A service may have created it, as it may a tunnel or a bridge."""


class NodeFacts(Struct, frozen=True, omit_defaults=True):
    """What a node reports about itself, whichever resources are drilled."""

    is_playground: bool = False
    """It shares its machine with the other nodes, so there is nothing to compare. The other fields are empty."""
    host_name: str = ""
    clock_s: int = 0
    available_kib: int = 0
    """The memory and swap that a further program could use."""
    interfaces: dict[str, Interface] = {}
    layer_file: str = ""
    """The path of ha.cf or of corosync.conf."""
    layer_settings: dict[str, str] = {}
    """The digest of each setting in that file without which the node could not join."""
    absent_interfaces: tuple[str, ...] = ()
    """Those that ha.cf names for links, and that the node lacks."""
    key_file: str = ""
    accepted_keys: tuple[str, ...] = ()
    """The ids of the keys in that file. They can be compared with `Report.key_id`."""


class Control(Struct, frozen=True, omit_defaults=True):
    """A program that has failed on a standby, to be run here as if this node were that standby."""

    subject: Subject
    program: Program
    is_offline: bool = False
    """It runs without the node's addresses and services, as well as without the subject's mounts."""


class ServerQuestion(Struct, frozen=True, omit_defaults=True):
    cluster: str
    """The PostgreSQL cluster, as in 15/main."""
    needs: Needs | None = None
    """What the primary needs. It is None for the primary itself."""


class ServerFacts(Struct, frozen=True, omit_defaults=True):
    """What a node has found out about its PostgreSQL server."""

    needs: Needs | None = None
    """Only the primary reports them."""
    unread: dict[str, str] = {}
    """Why each of these databases is missing in `needs`."""
    lacks: Lacks = field(default_factory=Lacks)
    preloaded: list[str] = []
    access: Access = field(default_factory=Access)
    """With digests in place of the entries. The nodes' own names and addresses do not count."""
    failure: str = ""
    """Why the other fields are empty."""


class Plan(Struct, frozen=True, omit_defaults=True):
    salt: str
    limit_ms: int
    """No program is begun after this time."""
    subjects: tuple[Subject, ...] = ()
    controls: tuple[Control, ...] = ()
    budget_ms: int | None = None
    """The processor time for validate-all, which is called in the order of `subjects`."""
    wants_node: bool = False
    uses: dict[str, Use] = {}
    """By the name of the resource. The node reports its `Holdings` of each."""
    node_words: tuple[str, ...] = ()
    """The names, addresses and interfaces of all nodes, in which their configuration files may differ."""
    knocks: tuple[tuple[str, int], ...] = ()
    """The addresses and TCP ports of other nodes that are to be tested for a firewall."""
    servers: dict[str, ServerQuestion] = {}
    """By the name of the resource."""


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
    complaints: dict[int, str] = {}
    """For a preflight: a few lines that look like errors and name nothing supplied, by their signatures."""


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
    is_from_start: bool = False
    """It was written while the resource, or one of its `creators`, was starting."""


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
    unusable_units: dict[str, str] = {}
    """The LoadState of each unit that the subject's unit requires or triggers, and that cannot be started."""
    mount_units: tuple[str, ...] = ()
    """The mount units that systemd starts before the subject's unit."""
    unit_files: tuple[str, ...] = ()
    """The unit's file and drop-ins, as far as an administrator has written them."""
    fstab_line: int = 0
    """The number of the line in fstab by which the node itself mounts the subject's file system."""
    use: Use | None = None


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
    node: NodeFacts | None = None
    """Release 0.4.0 sends none, and answers neither `Plan.uses` nor `Plan.knocks`."""
    holdings: dict[str, Holdings] = {}
    answered_knocks: tuple[tuple[str, int], ...] = ()
    """Those of `Plan.knocks` that were accepted or refused."""
    servers: dict[str, ServerFacts] = {}
    """For each of `Plan.servers`. Release 0.5.0 sends none."""


def is_below(path: str, folders: Iterable[str]) -> bool:
    """Return True if the path is one of these folders, or is inside one."""
    return any(f"{path}/".startswith(f"{folder.rstrip('/')}/") for folder in folders)
