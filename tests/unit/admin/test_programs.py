# SPDX-License-Identifier: GPL-2.0-or-later
"""The output of the programs that the administrative commands run."""

import contextlib

import pytest

from ha.admin.adoption.tools import Tools
from ha.admin.kit.programs import reload_corosync, run
from ha.client.errors import ClientError
from ha.root import Root


def test_a_cib_keeps_its_bytes(short_path):
    root = Root(str(short_path))
    (cibadmin := root.path("/usr/sbin/cibadmin")).parent.mkdir(parents=True)
    cibadmin.write_text("#!/bin/sh\nprintf '<cib a=\"\\374\"/>\\r\\n'")
    cibadmin.chmod(0o755)
    assert Tools(root, "Pacemaker").query() == b'<cib a="\xfc"/>\r\n'


def test_a_message_that_is_not_utf_8_can_be_sent_to_another_node():
    with pytest.raises(ClientError, match="failed: \ufffd"):
        run("sh", "-c", "printf '\\374' >&2; exit 1")


@pytest.mark.parametrize(
    ("code", "wait_s", "calls"), [("CS_ERR_TRY_AGAIN", 30, 2), ("CS_ERR_TRY_AGAIN", 0, 1), ("CS_ERR_LIBRARY", 30, 1)]
)
def test_only_a_busy_corosync_is_asked_to_reload_again(tmp_path, monkeypatch, code, wait_s, calls):
    tool, log = tmp_path / "corosync-cfgtool", tmp_path / "calls"
    tool.write_text(f"#!/bin/sh\n[ -e {log} ] || status=1\necho >>{log}\necho Error {code} >&2\nexit ${{status:-0}}\n")
    tool.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    with contextlib.nullcontext() if calls == 2 else pytest.raises(ClientError, match=code):
        reload_corosync(wait_s)
    assert len(log.read_text()) == calls
