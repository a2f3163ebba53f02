# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands on other nodes, through a remote shell that runs them on this machine as ssh would."""

import os
import sys

import pytest
from click.testing import CliRunner

from ha.admin import SERVERS
from ha.admin.kit.peers import Peers, require_reachable
from ha.admin.kit.server import Reply
from ha.admin.kit.shell import Shell
from ha.cli.ha.root_group import main
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.root import Root

LIKE_SSH = '[ "$1" = n2 ] || { echo "no route" >&2; exit 255; }; shift; exec sh -c "$*"'


@pytest.fixture
def shell(short_path, monkeypatch):
    (short_path / "ssh").write_text(LIKE_SSH)
    monkeypatch.setenv("HA_SSH", f"sh {short_path}/ssh")
    monkeypatch.setenv("PATH", os.path.dirname(sys.executable), prepend=os.pathsep)
    made = Shell(Root.choose(str(short_path)), "n1")
    yield made
    made.close()


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_each_word_stays_one_word(shell, node):
    assert shell.run(node, "printf", "<%s>", "a 'b", "$(false)", "", "*") == b"<a 'b><$(false)><><*>"


def test_a_script_gets_no_input_and_its_lines_are_passed_on(shell):
    lines = []
    assert shell.stream("n2", "cat\nprintf '1%%\\r100%%\\r\\n\\377\\nend' >&2\nexit 3", lines.append, 60) == 3
    assert lines == ["100%", "\ufffd", "end"]


def test_a_script_that_hangs_has_no_exit_code(shell):
    assert shell.stream("n1", "exec sleep 600", print, 0.1) is None


def test_every_unreachable_node_is_named(shell):
    with pytest.raises(ClientError, match=r"on n3: no route\n.* on n4: no route\nNothing was changed"):
        require_reachable(shell, ["n2", "n3", "n4"])


def test_a_node_without_the_verb_has_to_be_upgraded(shell, short_path, monkeypatch):
    (short_path / "ha").write_text("#!/bin/sh\necho \"Error: No such command '$2'.\" >&2; exit 2")
    (short_path / "ha").chmod(0o755)
    monkeypatch.setenv("PATH", str(short_path), prepend=os.pathsep)
    with pytest.raises(ClientError, match="n2 has an earlier release"):
        Peers(shell, "of-a-later-release").ask("n2", Reply(), object)


@pytest.mark.parametrize(
    "verb", ["cluster serve-move", "cluster serve-backup", "cluster finish-roll", "keys serve-rotation"]
    + [f"cluster serve {name}" for name in SERVERS],
)  # fmt: skip
def test_each_hidden_verb_has_its_server(short_path, verb):
    result = CliRunner().invoke(main, [*verb.split(), "--root", str(short_path)], input="[]")
    assert result.exit_code == Exit.PROTOCOL and "invalid request" in result.output
