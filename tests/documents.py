# SPDX-License-Identifier: GPL-2.0-or-later
"""The examples of README.md, the manual and the pages beside the tests.

A ```console block shows commands, each after `$ ` or, where root types it, `# `. Other lines are the output of the
command above them. Comments on the lines directly above a block say how it is tested:

    <!-- not run: REASON -->    tests/real/manual/examples.py does not run it
    <!-- file: NAME -->         the block is saved under that name for the commands that follow
    <!-- before: COMMAND -->    the test first runs this command, for example to plant a fault; may be repeated
    <!-- wait for: COMMAND -->  the test first repeats this command until it succeeds; may be repeated
    <!-- exit status: 1 0 -->   the exit status of each of the block's commands, if not all are 0
    <!-- any node: WHY -->      the output may name other nodes than the block shows
    <!-- release check: WHY --> the gate leaves the whole page to `make release-check`; say what it runs instead
"""

from __future__ import annotations

import itertools
import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[1]
SITE_PAGES = [
    *(REPOSITORY / name for name in ("README.md", "CONTRIBUTING.md", "SECURITY.md")),
    *sorted((REPOSITORY / "docs").rglob("*.md")),
]
DOCUMENTS = [*SITE_PAGES, *sorted((REPOSITORY / "tests").rglob("*.md"))]
COMMENT = re.compile(r"\s*<!-- (not run|file|before|wait for|exit status|any node|release check): (.+) -->")
FENCE = re.compile(r"(\s*)```(\S*)\s*$")
PROMPT = re.compile(r"\s*[$#] (.*)")
VARYING = re.compile(
    r"(?<![\w.])[+-]?\d[\d:.T-]*Z?(?= ?m?s\b)|\d{4}-\d\d-\d\d|\d\d:\d\d[\d:.]*|(?<=revision )[\d.]+|(?<=DC )n\d"
    r"|(?<=, release )[\d.]+|(?<=packet )\d+|(?<=generation )\d+|(?<=\w\[)\d+(?=\]:)|(?<=:\d\d )[+-]\d{4}"
    r"|(?<=127\.0\.0\.1:)\d+|(?<=accepted by )\S+"
)
"""What differs between runs: durations, dates, times, revisions, the DC, releases, counters, pids, ports and users."""


@dataclass(frozen=True, slots=True)
class Block:
    """A fenced block: `kind` is its language, `reason` why it is not run, `file` the name that it is saved under."""

    document: Path
    line: int
    kind: str
    text: str
    reason: str
    file: str = ""
    preparations: tuple[tuple[str, str], ...] = ()
    """The key and the command of each `before` and `wait for` comment, in order."""
    statuses: tuple[int, ...] = ()
    is_left_to_release: bool = False
    allows_any_node: bool = False

    @property
    def session(self) -> list[tuple[str, str]]:
        """Each command with the output that the block shows for it."""
        found: list[tuple[str, str]] = []
        for line in self.text.splitlines():
            if typed := PROMPT.fullmatch(line):
                found.append((typed[1], ""))
            else:
                assert found, f"{self}: the first line must begin with '$ ' or '# '"
                found[-1] = (found[-1][0], f"{found[-1][1]}{line}\n")
        return found

    @property
    def commands(self) -> list[str]:
        return [command for command, _ in self.session]

    @property
    def target(self) -> str:
        """Where the commands are typed, from <!-- not run: on TARGET, by TEST -->. Empty without such a comment."""
        on, comma, _ = self.reason.partition(", by ")
        return on.removeprefix("on ") if comma and on.startswith("on ") else ""

    def __str__(self) -> str:
        return f"{self.document.name}:{self.line}"


def is_shown_by(shown: str, printed: str, *, any_node: bool = False) -> bool:
    """Return True if `shown` is a true sample of `printed`. A line `...` stands for any number of lines."""

    def lines(text: str) -> list[str]:
        text = re.sub(r"\bn\d\b", "#", text) if any_node else text
        return [" ".join(VARYING.sub("#", line).split()) for line in text.splitlines() if line.strip()]

    pattern = "".join(r"(?:.*\n)*?" if line == "..." else re.escape(f"{line}\n") for line in lines(shown))
    return re.fullmatch(pattern, "".join(f"{line}\n" for line in lines(printed))) is not None


def rewrite(block: Block, session: list[tuple[str, str]]) -> None:
    """Put other output into a block. Rewrite the blocks of a page from the last to the first, as lines move."""
    prompts = [line for line in block.text.splitlines() if PROMPT.fullmatch(line)]
    lines = block.document.read_text().splitlines()
    indent = FENCE.fullmatch(lines[block.line - 1])[1]
    body = [
        f"{indent}{line}".rstrip()
        for prompt, (_, output) in zip(prompts, session, strict=True)
        for line in (prompt, *output.splitlines())
    ]
    lines[block.line : block.line + len(block.text.splitlines())] = body
    block.document.write_text("\n".join(lines) + "\n")


def blocks(document: Path) -> Iterator[Block]:
    lines = document.read_text().splitlines()
    at = 0
    while at < len(lines):
        opened = FENCE.fullmatch(lines[at])
        if opened is None:
            at += 1
            continue
        end = next(i for i in range(at + 1, len(lines)) if lines[i].strip() == "```")
        above = itertools.takewhile(bool, map(COMMENT.fullmatch, reversed(lines[:at])))
        comments = [found.groups() for found in above][::-1]
        comment = dict(comments)
        text = textwrap.dedent("\n".join(lines[at + 1 : end]))
        yield Block(
            document, at + 1, opened[2], text, comment.get("not run", ""), comment.get("file", ""),
            preparations=tuple(each for each in comments if each[0] in ("before", "wait for")),
            statuses=tuple(map(int, comment.get("exit status", "").split())),
            is_left_to_release="release check" in comment, allows_any_node="any node" in comment,
        )  # fmt: skip
        at = end + 1


def blocks_below(document: Path, section: str) -> list[Block]:
    """Return the blocks between a heading of the second or third level and the next one that is not below it."""
    lines = document.read_text().splitlines()
    ends = ("## ",) if f"## {section}" in lines else ("## ", "### ")
    begin = lines.index(f"{ends[-1]}{section}")
    end = next((n for n, line in enumerate(lines) if n > begin and line.startswith(ends)), len(lines))
    return [block for block in blocks(document) if begin < block.line < end]


def steps(document: Path, section: str) -> Iterator[tuple[str, str]]:
    """Return (target, command) for the operator's steps below a heading."""
    for block in blocks_below(document, section):
        if block.target:
            yield from ((block.target, command) for command in block.commands)


def all_blocks() -> list[Block]:
    return [block for document in DOCUMENTS for block in blocks(document)]


def inline_commands(document: Path) -> Iterator[tuple[int, str]]:
    """Find each inline `code` span, with its line."""
    for number, line in enumerate(document.read_text().splitlines(), 1):
        for found in re.findall(r"`([^`]+)`", line):
            yield number, found
