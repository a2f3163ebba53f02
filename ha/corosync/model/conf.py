# SPDX-License-Identifier: GPL-2.0-or-later
"""The syntax of corosync.conf and of the files in uidgid.d: sections in braces, `key: value` lines, comment lines.

`parse` reads a file as corosync does. There, a # after a value belongs to the value, and any line with a { opens a
section. `parse_leniently` also takes comments at the end of a line, for a file that corosync itself need not read.

Sources: corosync.conf(5), and the behaviour of corosync 3.1.7 to 3.1.10.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from msgspec import Struct

from ha.corosync.model.host import Host
from ha.lib.errors import Error, Mistakes
from ha.lib.saved_text import ConfigError

MAX_COROSYNC_CONF_BYTES = 1024 * 1024
MAX_LINE_BYTES = 510
MAX_LENIENT_LINE_LENGTH = 2000
MAX_KEY_BYTES = 254
"""The limit for a key together with the names of its sections."""
NAME = re.compile(r"[A-Za-z0-9_./:-]+", re.ASCII)
COMMENT_RULE = "a comment needs a line of its own"
_BLANKS = b" \t"
_LINE = re.compile(rb"[^\n]{0,%d}\n|[^\n]{1,%d}" % (MAX_LINE_BYTES, MAX_LINE_BYTES + 1))
_TRAILING_COMMENT = re.compile(r"\s#.*", re.DOTALL)


class CorosyncConfError(Mistakes, ConfigError):
    """corosync.conf cannot be used. `problems` lists every mistake as "FILE:LINE: TEXT"."""


class Setting(Struct, frozen=True):
    value: str
    line: int


class Section(Struct):
    """One section of corosync.conf. As in corosync, the last setting of a key wins. Subsections keep their order."""

    name: str
    line: int
    settings: dict[str, Setting] = {}
    sections: list[Section] = []
    items: list[tuple[str, Setting | Section]] = []
    """Every setting and subsection with its name, in the order of the file."""
    end_line: int = 0
    """The line of its closing brace."""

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
            for key, item in section.items:
                merged.add(key, item)
        return merged

    def add(self, name: str, item: Setting | Section) -> None:
        self.items.append((name, item))
        if isinstance(item, Section):
            self.sections.append(item)
        else:
            self.settings[name] = item


def parse(data: bytes, filename: str, host: Host) -> Section:
    """Parse the file into a root section without a name. Raises CorosyncConfError, which lists every mistake."""
    takes_latin1_space = b"\xa0" in data and host.release() >= (3, 1, 8)
    tree = _Tree(filename, len(data), _BLANKS + b"\xa0" * takes_latin1_space, is_lenient=False)
    number, is_rest_of_refused_line = 1, False
    for piece in _LINE.findall(data):
        line = piece.partition(b"\0")[0]
        is_last_line = len(piece) <= MAX_LINE_BYTES and not piece.endswith(b"\n")
        if is_rest_of_refused_line or not line:
            pass
        elif line.endswith(b"\n") or is_last_line:
            tree.read(line.removesuffix(b"\n").removesuffix(b"\r"), number)
        else:
            is_rest_of_refused_line = True
            fault = f"is longer than {MAX_LINE_BYTES} bytes" if line == piece else "contains a NUL byte"
            tree.refuse(number, f"the line {fault}")
        if piece.endswith(b"\n"):
            number, is_rest_of_refused_line = number + 1, False
    return tree.finish()


def parse_leniently(text: str, filename: str) -> Section:
    """Like `parse`, but also take longer lines, comments at the end of a line, and any kind of space."""
    tree = _Tree(filename, len(text), _BLANKS, is_lenient=True)
    for number, line in enumerate(map(str.strip, text.split("\n")), start=1):
        if len(line) > MAX_LENIENT_LINE_LENGTH and not line.startswith("#"):
            tree.refuse(number, f"the line is longer than {MAX_LENIENT_LINE_LENGTH} characters")
            continue
        if not line.startswith("cluster_name"):  # the only value that may contain " #"
            line = _TRAILING_COMMENT.sub("", line).rstrip()
        tree.read(line.encode(errors="replace"), number)
    return tree.finish()


def has_trailing_comment(value: str) -> bool:
    return _TRAILING_COMMENT.search(value) is not None


def with_comment_rule(problem: str, text: str) -> str:
    """Return `problem`, with the rule for comments if the offending `text` has a #."""
    return f"{problem}; {COMMENT_RULE}" if "#" in text else problem


def encoding_fault(data: bytes) -> str:
    """Return how an editor has made the whole file unreadable for corosync, or ""."""
    if data.startswith(b"\xef\xbb\xbf"):
        return "the file begins with a byte-order mark: save it as UTF-8 without one"
    if data.startswith((b"\xff\xfe", b"\xfe\xff")) or b"\0" in data[:2]:
        return "the file is in UTF-16 or UTF-32: save it as UTF-8 without a byte-order mark"
    if b"\r" in data and b"\n" not in data:
        return "the lines end with CR alone: save the file with Unix line ends"
    return ""


class _Tree:
    """Builds the sections line by line. A brace with a mistake still counts, so that one mistake gets one message."""

    def __init__(self, filename: str, size: int, blanks: bytes, *, is_lenient: bool) -> None:
        if size > MAX_COROSYNC_CONF_BYTES:
            raise CorosyncConfError((f"{filename}: longer than {MAX_COROSYNC_CONF_BYTES} bytes",))
        self._filename, self._blanks, self._is_lenient = filename, blanks, is_lenient
        self._open = [(Section("", 1), 0)]
        """Each open section, with the length of its name together with those of the sections around it."""
        self._problems: list[Error] = []

    def refuse(self, number: int, problem: str, remedy: str = "") -> None:
        self._problems.append(Error(f"{self._filename}:{number}: {problem}", remedy))

    def finish(self) -> Section:
        for section, _ in self._open[1:]:
            self.refuse(section.line, f"section {section.name} is not closed")
        if self._problems:
            raise CorosyncConfError(self._problems)
        return self._open[0][0]

    def read(self, line: bytes, number: int) -> None:
        line = line.strip(self._blanks)
        if not line or line.startswith(b"#"):
            return
        if line.endswith(b"{") if self._is_lenient else b"{" in line:
            self._open_section(line, number)
        elif b":" in line:
            key, _, value = line.partition(b":")
            setting = Setting(self._text(value), number)
            self._add("key", key, setting)
        elif b"}" in line:
            self._close_section(line, number)
        else:
            self.refuse(number, f"invalid line {self._text(line)[:40]!r}: expected a section or `key: value`")

    def _open_section(self, line: bytes, number: int) -> None:
        name, _, rest = line.partition(b"{")
        name = name.rstrip(self._blanks + b":") or name[:1]
        if rest:
            problem = f"invalid line {self._text(line)[:40]!r}: a {{ opens a section, and must end its line"
            self.refuse(number, with_comment_rule(problem, self._text(line)))
            if b"}" in rest:
                return
        elif not name:
            self.refuse(number, "a { without a section name: ", "write it on the line of the name")
        section = Section(self._text(name), number)
        self._open.append((section, self._add("section name", name, section)))

    def _close_section(self, line: bytes, number: int) -> None:
        if line != b"}":
            problem = f"invalid line {self._text(line)[:40]!r}: a }} needs a line of its own"
            self.refuse(number, with_comment_rule(problem, self._text(line)))
        if len(self._open) > 1:
            self._open.pop()[0].end_line = number
        elif line == b"}":
            self.refuse(number, "unmatched }")

    def _add(self, kind: str, raw_name: bytes, item: Setting | Section) -> int:
        """Add the item to the innermost open section, and return the length of its full name."""
        section, outer_length = self._open[-1]
        name, length = self._text(raw_name), outer_length + 1 + len(raw_name.strip(self._blanks))
        if self._is_lenient and not NAME.fullmatch(name):
            self.refuse(item.line, f"invalid {kind} {name!r}")
        elif length > MAX_KEY_BYTES >= outer_length:
            self.refuse(item.line, f"the {kind} and its sections are longer than {MAX_KEY_BYTES} bytes together")
        section.add(name, item)
        return length if outer_length else length - 1

    def _text(self, raw: bytes) -> str:
        text = raw.strip(self._blanks).decode(errors="replace")
        return text.strip() if self._is_lenient else text
