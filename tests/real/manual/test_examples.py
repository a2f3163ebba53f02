# SPDX-License-Identifier: GPL-2.0-or-later
"""The examples of each page run in order on a playground, and print what the page shows.

Output is compared where the page shows some. HA_UPDATE_GOLDEN=1 writes output that differs into the page.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.documents import DOCUMENTS, REPOSITORY, Block, blocks, is_shown_by, rewrite
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

SYSTEM_AGENTS = {"Delay": "heartbeat/Delay", "Stateful": "heartbeat/Stateful", "ocf:pacemaker:ping": "pacemaker/ping"}
"""The agents of the examples that come from the system's packages, with their files."""


def is_run(block: Block) -> bool:
    return block.kind == "console" and not block.reason


PAGES = [page for page in DOCUMENTS if any(map(is_run, blocks(page)))]


@pytest.fixture
def folder() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="ha-", dir="/tmp") as name:
        (Path(name) / "docs").symlink_to(REPOSITORY / "docs")
        yield Path(name)
        run("ha playground down", Path(name))


def run(command: str, folder: Path, root: str = "") -> subprocess.CompletedProcess[str]:
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    environment = {**os.environ, "PATH": path, "HA_PLAYGROUND": f"{folder}/p", "COLUMNS": "110"}
    return subprocess.run(
        ["bash", "-ec", command], cwd=folder, env=environment | ({"HA_ROOT": root} if root else {}), text=True,
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=180, check=False,
    )  # fmt: skip


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(REPOSITORY)))
def test_the_examples_of_a_page_print_what_it_shows(page: Path, folder: Path) -> None:
    typed = "\n".join(block.text for block in blocks(page) if block.file or is_run(block))
    for name, file in SYSTEM_AGENTS.items():
        if name in typed and not Path("/usr/lib/ocf/resource.d", file).exists():
            pytest.skip(f"needs the agent {name}")
    root = ""
    if not any("playground up" in block.text for block in blocks(page) if is_run(block)):
        started = run("ha playground up --nodes 3", folder)
        assert started.returncode == 0, started.stdout
        root = f"{folder}/p/n1"
    outdated = []
    for block in blocks(page):
        for key, command in block.preparations:
            prepare(block, key, command, folder, root)
        if block.file:
            (folder / block.file).write_text(f"{block.text}\n")
        elif is_run(block):
            expected = zip(block.session, block.statuses or [0] * len(block.session), strict=True)
            session = [
                (command, true_output(block, command, shown, status, folder, root))
                for (command, shown), status in expected
            ]
            if session != block.session:
                outdated.append((block, session))
    if os.environ.get("HA_UPDATE_GOLDEN"):
        for block, session in reversed(outdated):
            rewrite(block, session)
    else:
        assert not outdated, "\n".join(f"{block}: $ {each[0]}\n{each[1]}" for block, all_ in outdated for each in all_)


def prepare(block: Block, key: str, command: str, folder: Path, root: str) -> None:
    if key == "wait for":
        wait_for(lambda: run(command, folder, root).returncode == 0, f"{block}: {command} succeeds", 60)
    else:
        true_output(block, command, "", 0, folder, root)


def true_output(block: Block, command: str, shown: str, status: int, folder: Path, root: str) -> str:
    """Run the command. Return `shown` if it is empty or matches, else the actual output."""
    done = run(command, folder, root)
    assert done.returncode == status and "Traceback" not in done.stdout, f"{block}: {command}\n{done.stdout}"
    printed = done.stdout.replace(f"{folder}/p", "PLAYGROUND")
    return shown if not shown or is_shown_by(shown, printed) else printed


def test_sample_output_must_match_except_for_variable_parts() -> None:
    printed = "DC n2, with quorum\n  web   n1\ndone after 0.4 s\n"
    assert is_shown_by("DC n1, with quorum\n...\ndone after 12.0 s\n", printed)
    assert not is_shown_by("...\n  web   n3\n...\n", printed)
    assert not is_shown_by("DC n2, with quorum\n", printed)
    assert REPOSITORY / "README.md" in PAGES
