# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands on other nodes, through a remote shell that runs them on this machine as ssh would."""

import os
import sys

import pytest

from ha.admin.kit.peers import Peers, Reply, require_reachable
from ha.client.errors import ClientError
from ha.client.process.remote_shell import Shell
from ha.root import Root

LIKE_SSH = '[ "$1" = n2 ] || { echo "no route" >&2; exit 255; }; shift; exec sh -c "$*"'


@pytest.fixture
def shell(short_path, monkeypatch):
    (short_path / "ssh").write_text(LIKE_SSH)
    monkeypatch.setenv("HA_SSH", f"sh {short_path}/ssh")
    monkeypatch.setenv("PATH", os.path.dirname(sys.executable), prepend=os.pathsep)
    return Shell(Root.choose(str(short_path)), "n1")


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


def test_a_node_without_the_verb_has_to_be_upgraded(shell):
    with pytest.raises(ClientError, match="n2 has an earlier release"):
        Peers(shell, ("keys", "of-a-later-release"), 60).ask("n2", Reply(), object)
