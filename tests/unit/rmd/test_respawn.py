# SPDX-License-Identifier: GPL-2.0-or-later
"""ha.cf's respawn and failfast lines as stanzas of supervisor."""

from __future__ import annotations

import shlex
import subprocess
from configparser import RawConfigParser
from pathlib import Path

import pytest

from ha.rmd.io.respawn import respawn_stanzas
from ha.root import Root

LINES = """respawn root /usr/libexec/heartbeat/ipfail
respawn root /opt/a/heartbeat --rate 5%
respawn root /opt/b/watch [x]
respawn root /opt/c/watch
failfast root /opt/needed
respawn nobody-at-all /opt/d
"""


def root_with(place: Path, ha_cf: str) -> Root:
    root = Root.choose(str(place))
    root.config_dir.mkdir(parents=True)
    root.ha_cf.write_text(ha_cf)
    (root.config_dir / "haresources").write_text("alpha ip\n")
    return root


def test_each_line_is_a_program(short_path: Path) -> None:
    parser = RawConfigParser()
    parser.read_string(respawn_stanzas(root_with(short_path, LINES)))
    assert [name.removeprefix("program:") for name in parser.sections()] == [
        "ipfail", "heartbeat-2", "watch", "watch-2", "needed",
    ]  # fmt: skip
    assert dict(parser["program:heartbeat-2"]) == {
        "command": "/opt/a/heartbeat --rate 5%%", "user": "root", "priority": "50",
        "environment": 'HA_ESCALATION="keep"',
    }  # fmt: skip
    assert parser["program:watch"]["command"] == "/bin/sh -c 'exec /opt/b/watch [x]'"
    assert "reset" in parser["program:needed"]["environment"]


@pytest.mark.parametrize("ha_cf", ["crm respawn\n" + LINES, "", "respawn\nrespawn root\n"])
def test_nothing_runs_with_a_crm_or_without_a_program(short_path: Path, ha_cf: str) -> None:
    assert respawn_stanzas(root_with(short_path, ha_cf)) == ""


def test_arguments_are_read_by_the_shell(short_path: Path) -> None:
    line = """respawn root /usr/bin/printf '<%s>' -d "5 s"  'a  ;b' $((1+1)) # comment\n"""
    parser = RawConfigParser(inline_comment_prefixes=(";", "#"))  # as supervisor's
    parser.read_string(respawn_stanzas(root_with(short_path, line)))
    command = shlex.split(parser["program:printf"]["command"] % {})
    assert subprocess.run(command, capture_output=True, text=True, check=True).stdout == "<-d><5 s><a  ;b><2>"
