# SPDX-License-Identifier: GPL-2.0-or-later
"""Reading corosync.conf: sections in braces, `key: value` lines, comments with #.

Source: the manual page corosync.conf(5) of corosync 3.1.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from msgspec import Struct

from ha.saved_text import ConfigError

MAX_COROSYNC_CONF_BYTES = 1024 * 1024
MAX_DEPTH = 8
MAX_LINE_LENGTH = 2000
_NAME = re.compile(r"[A-Za-z0-9_.-]+", re.ASCII)
_TRAILING_COMMENT = re.compile(r"\s#.*", re.DOTALL)


class CorosyncConfError(ConfigError):
    """corosync.conf cannot be used. `problems` lists every mistake as "FILE:LINE: TEXT"."""

    def __init__(self, problems: Iterable[str]) -> None:
        self.problems = tuple(problems)
        super().__init__("\n".join(self.problems))


class Setting(Struct, frozen=True):
    value: str
    line: int


class Section(Struct):
    """One section of corosync.conf. As in corosync, the last setting of a key wins. Subsections keep their order."""

    name: str
    line: int
    settings: dict[str, Setting] = {}
    sections: list[Section] = []

    def get(self, key: str, default: str = "") -> str:
        return self.settings[key].value if key in self.settings else default

    def line_of(self, key: str) -> int:
        return self.settings[key].line if key in self.settings else self.line

    def all(self, name: str) -> Iterator[Section]:
        return (section for section in self.sections if section.name == name)

    def merged(self, name: str) -> Section:
        """Return all subsections of this name merged into one, since a file may open a section twice."""
        merged = Section(name, next((section.line for section in self.all(name)), self.line))
        for section in self.all(name):
            merged.settings |= section.settings
            merged.sections += section.sections
        return merged


def parse(text: str, filename: str) -> Section:
    """Parse the file into a root section without a name. Raises CorosyncConfError, which lists every mistake."""
    if len(text) > MAX_COROSYNC_CONF_BYTES:
        raise CorosyncConfError((f"{filename}: longer than {MAX_COROSYNC_CONF_BYTES} bytes",))
    problems: list[str] = []
    open_sections = [Section("", 1)]
    for number, line in enumerate(text.split("\n"), start=1):
        try:
            _read(line.strip(), number, open_sections)
        except ValueError as error:
            problems.append(f"{filename}:{number}: {error}")
    for section in open_sections[1:]:
        problems.append(f"{filename}:{section.line}: section {section.name} is not closed")
    if problems:
        raise CorosyncConfError(problems)
    return open_sections[0]


def cmap_keys(section: Section, prefix: str = "") -> dict[str, Setting]:
    """Return the settings by their names in corosync's database, such as `totem.token` and `nodelist.node.0.name`."""
    keys = {prefix + key: setting for key, setting in section.settings.items()}
    for name in dict.fromkeys(inner.name for inner in section.sections):
        if prefix + name == "nodelist.node":
            for position, node in enumerate(section.all(name)):
                keys |= cmap_keys(node, f"nodelist.node.{position}.")
        else:
            keys |= cmap_keys(section.merged(name), f"{prefix}{name}.")
    return keys


def _read(line: str, number: int, open_sections: list[Section]) -> None:
    if not line or line.startswith("#"):
        return
    if len(line) > MAX_LINE_LENGTH:
        raise ValueError(f"the line is longer than {MAX_LINE_LENGTH} characters")
    if not line.startswith("cluster_name"):  # the only value that may contain " #"
        line = _TRAILING_COMMENT.sub("", line).rstrip()
    if line == "}":
        if len(open_sections) == 1:
            raise ValueError("unmatched }")
        open_sections.pop()
    elif line.endswith("{"):
        name = line[:-1].strip()
        if not _NAME.fullmatch(name):
            raise ValueError(f"invalid section name {name!r}")
        if len(open_sections) > MAX_DEPTH:
            raise ValueError(f"sections are nested deeper than {MAX_DEPTH} levels")
        section = Section(name, number)
        open_sections[-1].sections.append(section)
        open_sections.append(section)
    else:
        key, colon, value = line.partition(":")
        if not colon or not _NAME.fullmatch(key.strip()):
            raise ValueError(f"invalid line {line[:40]!r}: expected a section or `key: value`")
        open_sections[-1].settings[key.strip()] = Setting(value.strip(), number)
