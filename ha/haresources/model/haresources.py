# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses the file haresources, which lists the resource groups and the preferred node of each.

`NODE RESOURCE RESOURCE ...` is one group, which starts from left to right and stops from right to left. `\\` at the end
of a line continues it, and `#` begins a comment. `Script::arg1::arg2` runs `Script arg1 arg2 ACTION`. An address
`A.B.C.D[/mask[/interface][/broadcast]]` stands for `IPaddr` with that argument.

Node names ignore case. A group's key is its first resource, which no other group may list. Source: Heartbeat 3.0.6, as
documented and observed.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection

from msgspec import Struct

MAX_HARESOURCES_BYTES = 1024 * 1024
MAX_GROUPS = 500
MAX_RESOURCES = 100  # of one group
MAX_RESOURCE_LENGTH = 1000  # of one resource, with its arguments
ADDRESS_SCRIPT = "IPaddr"
_ADDRESS = re.compile(r"\d+\.\d+\.\d+\.\d+(/.*)?", re.ASCII)
_SCRIPT = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.+-]*", re.ASCII)
_NODE = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.+-]{0,99}", re.ASCII)


class Resource(Struct, frozen=True):
    """A script in resource.d or init.d, and its arguments. `text` is the entry as written in the file."""

    text: str
    script: str
    arguments: tuple[str, ...] = ()


class Group(Struct, frozen=True):
    """One line of the file: the preferred `node` in lower case, its resources, and the number of the line."""

    node: str
    resources: tuple[Resource, ...]
    line: int

    @property
    def key(self) -> str:
        return self.resources[0].text


class Haresources(Struct, frozen=True):
    groups: tuple[Group, ...] = ()

    @property
    def mark(self) -> str:
        """Return a digest of the groups. Two nodes with different digests may disagree on which groups are local."""
        text = "\n".join(f"{group.node} {' '.join(r.text for r in group.resources)}" for group in self.groups)
        return hashlib.sha256(text.encode()).hexdigest()[:16]

    def group(self, key: str) -> Group | None:
        return next((group for group in self.groups if group.key == key), None)


class HaresourcesError(ValueError):
    """The file or the configuration is invalid. `problems` lists every error as "FILE:LINE: TEXT"."""

    def __init__(self, problems: tuple[str, ...]) -> None:
        super().__init__("\n".join(problems))
        self.problems = problems


def parse(text: str, filename: str, nodes: Collection[str] = ()) -> Haresources:
    """Return all groups, in the file's order. Raises HaresourcesError with all mistakes.

    A line with nothing but one of the cluster's `nodes` is skipped. Any other single word has probably lost the
    backslash above it.
    """
    if len(text) > MAX_HARESOURCES_BYTES:
        raise HaresourcesError((f"{filename}: longer than {MAX_HARESOURCES_BYTES} bytes",))
    groups: list[Group] = []
    problems: list[str] = []
    owners: dict[str, int] = {}
    keys: set[str] = set()
    for number, words in logical_lines(text):
        if len(words) == 1 and words[0].lower() in nodes:
            continue
        try:
            group = _group(words, number)
            for resource in group.resources:
                line = owners.get(resource.text)
                if line is not None and (resource.text == group.key or resource.text in keys or line == number):
                    raise ValueError(f"{resource.text} is already listed on line {line}")
                owners[resource.text] = number
            keys.add(group.key)
            groups.append(group)
        except ValueError as error:
            problems.append(f"{filename}:{number}: {error}")
    if len(groups) > MAX_GROUPS:
        problems.append(f"{filename}: more than {MAX_GROUPS} groups")
    if problems:
        raise HaresourcesError(tuple(problems))
    return Haresources(tuple(groups))


def logical_lines(text: str) -> list[tuple[int, list[str]]]:
    """Return the first line number and the words of each non-empty line, without comments and with continuations
    joined.
    """
    found: list[tuple[int, list[str]]] = []
    joined, start = "", 0
    for number, line in enumerate(text.split("\n"), start=1):
        start = start or number
        joined += line.split("#", 1)[0]
        if joined.endswith("\\"):
            joined = joined[:-1]
            continue
        if joined.split():
            found.append((start, joined.split()))
        joined, start = "", 0
    if joined.split():
        found.append((start, joined.split()))
    return found


def _group(words: list[str], line: int) -> Group:
    if not _NODE.fullmatch(words[0]):
        raise ValueError(f"invalid node name {words[0]!r}")
    if len(words) == 1:
        raise ValueError(f"no resource follows node {words[0]}")
    if len(words) > MAX_RESOURCES + 1:
        raise ValueError(f"more than {MAX_RESOURCES} resources in a group")
    return Group(words[0].lower(), tuple(map(parse_resource, words[1:])), line)


def parse_resource(text: str) -> Resource:
    """Parse `Script::arg1::arg2` or an IP address. Raises ValueError if it is invalid."""
    if len(text) > MAX_RESOURCE_LENGTH:
        raise ValueError(f"a resource is longer than {MAX_RESOURCE_LENGTH} characters: {text[:40]}...")
    if "\0" in text:
        raise ValueError(f"resource {text!r} contains a NUL byte")
    if _ADDRESS.fullmatch(text):
        return Resource(text, ADDRESS_SCRIPT, (text,))
    script, *arguments = text.split("::")
    if not _SCRIPT.fullmatch(script):
        raise ValueError(f"invalid script name {script!r}")
    return Resource(text, script, tuple(filter(None, arguments)))  # in Heartbeat the shell drops empty ones
