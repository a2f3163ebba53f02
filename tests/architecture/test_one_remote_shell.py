# SPDX-License-Identifier: GPL-2.0-or-later
"""Only ha.lib.ssh builds a call of ssh, so HA_SSH and HA_SSH_USER apply to every command."""

from __future__ import annotations

import re

import pytest

from tests.documents import REPOSITORY

PROGRAM = r"(?:/usr/bin/)?(?:ssh|scp|sftp|rsync)"
IN_PYTHON = re.compile(rf"""["']{PROGRAM}(?:["']| -)""")
IN_SHELL = re.compile(rf"(?m)^(?:[^#\n]*(?:[;&|({{!`]|\b(?:exec|if|then|do)))?[ \t]*{PROGRAM} ")


def starts_ssh(name: str, text: str) -> bool:
    is_python = name.endswith(".py") or "python" in text.partition("\n")[0]
    return bool((IN_PYTHON if is_python else IN_SHELL).search(text))


@pytest.mark.parametrize(
    ("name", "text"),
    [("a.py", 'run(["ssh", host])'), ("a.py", '"ssh -q".split()'), ("a", "\tscp a b:"), ("a", '{ ssh "$b" c; } | d')],
)
def test_a_call_is_recognised(name: str, text: str) -> None:
    assert starts_ssh(name, text)


def test_no_other_file_starts_ssh() -> None:
    scripts = (path for top in ("resource.d", "init") for path in (REPOSITORY / top).rglob("*") if path.is_file())
    files = [*(REPOSITORY / "ha").rglob("*.py"), *(path for path in scripts if path.suffix not in (".pyc", ".md"))]
    found = [path for path in files if starts_ssh(path.name, path.read_text(errors="replace"))]
    assert found == [REPOSITORY / "ha/lib/ssh.py"]
