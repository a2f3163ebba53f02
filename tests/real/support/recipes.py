# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows a recipe of docs/howto on hosts: saves its files, types its commands, and compares their output."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from itertools import repeat

from tests.documents import REPOSITORY, Block, blocks, is_shown_by
from tests.lab.hosts import wait_until

REPEATED = ("ha status", "crm_mon ", "drbdadm dstate ")
"""Commands that only read. The reader repeats them until the cluster has converged."""
REPEAT_TIMEOUT_S = 180
PROMOTED = " (promoted)"
OWN_SETTING = re.compile(r'(?m)^(server_id=|wsrep_node_address=192\.0\.2\.|SBD_OPTS="-n n)1(?="?$)')
"""The settings that end with the number of the node."""


def section(page: str, heading: str, until: str = "") -> list[Block]:
    """Return the blocks from a heading up to the heading `until`, or to the end of the page."""
    path = REPOSITORY / "docs" / "howto" / page
    lines = [line.lstrip("# ") for line in path.read_text().splitlines()]
    begin, end = lines.index(heading), lines.index(until) if until else len(lines)
    found = [block for block in blocks(path) if begin < block.line < end]
    assert found, f"{page} has no example below '{heading}'"
    return found


def matches(command: str, shown: str, printed: str) -> bool:
    if command.startswith(("ha ", "crm_mon ")):
        shown, printed = without_placement(shown), without_placement(printed)
    return not shown or is_shown_by(shown, printed)


def without_placement(output: str) -> str:
    """Remove which node has which resource or role. The cluster may choose other nodes than those of the page."""
    unnamed = re.sub(r"\bn\d\b", "n1", output)
    lines = (line.replace(PROMOTED, "") + PROMOTED * line.count(PROMOTED) for line in unnamed.splitlines())
    return "\n".join(lines)


@dataclass(frozen=True)
class Reader:
    nodes: list[str]
    run: Callable[[str, str], str]
    """Runs a shell command on a node, asserts that it succeeds, and returns its output."""
    files: Mapping[str, str]
    """For each kind of block, the redirection that saves it, such as ">>/etc/vsftpd.conf"."""
    changes: Mapping[str, str] = field(default_factory=dict)
    """The text to replace in files and commands, where the hosts differ from those of the page."""

    def follow(self, examples: list[Block], on: str = "") -> None:
        """Carry out the blocks on the nodes that the page names, or else on the node `on`."""
        for block in examples:
            if block.kind != "console":
                self._save(block)
                continue
            where = on or block.target
            nodes = {"every node": self.nodes, "the others": self.nodes[1:]}.get(where, [where])
            for command, shown in block.session:
                with ThreadPoolExecutor() as pool:
                    list(pool.map(self._type, nodes, repeat(self._adapt(command)), repeat(shown)))

    def _adapt(self, text: str) -> str:
        for old, new in self.changes.items():
            text = text.replace(old, new)
        return text

    def _save(self, block: Block) -> None:
        redirection = self.files[block.kind]
        assert redirection.lstrip(">") in block.document.read_text(), f"{block}: the page names another file"
        for number, node in enumerate(self.nodes, 1):
            text = OWN_SETTING.sub(rf"\g<1>{number}", self._adapt(block.text))
            self.run(node, f"cat {redirection} <<'END'\n{text}\nEND")

    def _type(self, node: str, command: str, shown: str) -> None:
        def prints_what_is_shown() -> bool:
            return matches(command, shown, self.run(node, command))

        what = f"{node}: {command} prints:\n{shown}"
        if command.startswith(REPEATED):
            wait_until(prints_what_is_shown, REPEAT_TIMEOUT_S, every=2, what=what)
        else:
            assert prints_what_is_shown(), what
