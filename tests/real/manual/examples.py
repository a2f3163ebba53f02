# SPDX-License-Identifier: GPL-2.0-or-later
"""Types the examples of a page in order on a playground, and compares the output where the page shows some.

HA_UPDATE_GOLDEN=1 writes output that differs into the page. Pages that only change the configuration share a
playground, which is reset between them. Every other page gets a new one.
"""

from __future__ import annotations

import contextlib
import os
import re
import sys
from pathlib import Path

import pytest

from ha.playground import cluster
from tests.documents import DOCUMENTS, REPOSITORY, Block, blocks, is_shown_by, rewrite
from tests.real.support.cluster import TestCluster, folder_for_nodes
from tests.real.support.forked_ha import run_line
from tests.real.support.restoring import replace_configuration, section
from tests.real.support.waiting import wait_for

SAMPLE = REPOSITORY / "docs/monitoring.md"
"""The page that `make test` runs. Each of its commands starts a real process."""
SYSTEM_AGENTS = {"Delay": "heartbeat/Delay", "Stateful": "heartbeat/Stateful", "ocf:pacemaker:ping": "pacemaker/ping"}
"""The agents of the examples that come from the system's packages, with their files."""
BEYOND_THE_CIB = re.compile(r"\bha (playground|status|timeline|log|fencing|alert|web|config history|cluster (?!roll))")
"""The commands that show the past of a cluster, or change more than its CIB."""


def is_run(block: Block) -> bool:
    return block.kind == "console" and not block.reason


def marks_of(page: Path) -> list[pytest.MarkDecorator]:
    if any(block.is_left_to_release for block in blocks(page)):
        return [pytest.mark.release]
    return [] if page == SAMPLE else [pytest.mark.heavy]


def pages(*, within: str = "", outside: tuple[str, ...] = ()) -> list:
    """Return the pages with examples as parameters, by the beginning of their paths."""
    names = {page: str(page.relative_to(REPOSITORY)) for page in DOCUMENTS if any(map(is_run, blocks(page)))}
    return [
        pytest.param(page, id=name, marks=marks_of(page))
        for page, name in names.items()
        if name.startswith(within) and not name.startswith(outside)
    ]


class Terminal:
    """A folder with a link to docs/, in which commands are typed. Its playground is `p`."""

    def __init__(self, *, is_on_a_node: bool, may_fork: bool) -> None:
        self.cleanup = contextlib.ExitStack()
        self.folder = self.cleanup.enter_context(folder_for_nodes())
        (self.folder / "docs").symlink_to(REPOSITORY / "docs")
        self._may_fork = may_fork
        self._environment = os.environ | {
            "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
            "HA_PLAYGROUND": f"{self.folder}/p",
            "HA_ROOT": f"{self.folder}/{'p/n1' if is_on_a_node else 'no-node'}",
            "COLUMNS": "110",
        }
        self._cluster: TestCluster | None = None

    def start_playground(self) -> None:
        self._cluster = TestCluster(cluster.up(self.folder / "p", 3, "default", lambda text: None), self.folder)
        self._cluster.settle()
        self._configuration, self._status = section(self._cluster, "configuration"), self._names_in_status()

    def reset(self) -> bool:
        """Restore the first configuration. Return False if the status keeps a trace of the page, such as a ticket."""
        replace_configuration(self._cluster, self._configuration)
        self._cluster.settle()
        self._cluster.run("n1", "crm_resource", "--refresh")
        self._cluster.settle()
        for file in filter(Path.is_file, self.folder.iterdir()):
            file.unlink()
        return self._names_in_status() <= self._status

    def _names_in_status(self) -> set[str]:
        return set(re.findall(r'<(?:nvpair|ticket_state|lrm_resource) id="(.*?)"', section(self._cluster, "status")))

    def prepare(self, block: Block, key: str, command: str) -> None:
        if key == "wait for":
            wait_for(lambda: self._run(command).returncode == 0, f"{block}: {command} succeeds", 60)
        else:
            self.true_output(block, command, "", 0)

    def true_output(self, block: Block, command: str, shown: str, status: int) -> str:
        """Run the command. Return `shown` if it is empty or matches, else the actual output."""
        done = self._run(command)
        assert done.returncode == status and "Traceback" not in done.stdout, f"{block}: {command}\n{done.stdout}"
        printed = done.stdout.replace(f"{self.folder}/p", "PLAYGROUND")
        return shown if not shown or is_shown_by(shown, printed, any_node=block.allows_any_node) else printed

    def _run(self, command: str):
        return run_line(command, self._environment, cwd=self.folder, may_fork=self._may_fork)


def check_page(page: Path, spare: list[Terminal]) -> None:
    """Fail unless the examples print what the page shows. `spare` holds the shared playground while it is unused."""
    typed = "\n".join(block.text for block in blocks(page) if block.file or is_run(block))
    prepared = "\n".join(command for block in blocks(page) for _, command in block.preparations)
    for name, file in SYSTEM_AGENTS.items():
        if name in typed and not Path("/usr/lib/ocf/resource.d", file).exists():
            pytest.skip(f"needs the agent {name}")
    is_sharing = not BEYOND_THE_CIB.search(typed + prepared)
    is_new = not (is_sharing and spare)
    terminal = Terminal(is_on_a_node="playground up" not in typed, may_fork=page != SAMPLE) if is_new else spare.pop()
    with terminal.cleanup:
        if is_new and "playground up" not in typed + prepared:
            terminal.start_playground()
        type_examples(page, terminal)
        if is_sharing and terminal.reset():
            terminal.cleanup = terminal.cleanup.pop_all()
            spare.append(terminal)


def type_examples(page: Path, terminal: Terminal) -> None:
    outdated = []
    for block in blocks(page):
        for key, command in block.preparations:
            terminal.prepare(block, key, command)
        if block.file:
            (terminal.folder / block.file).write_text(f"{block.text}\n")
        elif is_run(block):
            expected = zip(block.session, block.statuses or [0] * len(block.session), strict=True)
            session = [
                (command, terminal.true_output(block, command, shown, status)) for (command, shown), status in expected
            ]
            if session != block.session:
                outdated.append((block, session))
    if os.environ.get("HA_UPDATE_GOLDEN"):
        for block, session in reversed(outdated):
            rewrite(block, session)
    else:
        assert not outdated, "\n".join(f"{block}: $ {each[0]}\n{each[1]}" for block, all_ in outdated for each in all_)
