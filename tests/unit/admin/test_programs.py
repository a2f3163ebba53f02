# SPDX-License-Identifier: GPL-2.0-or-later
"""The output of the programs that the administrative commands run."""

import pytest

from ha.admin.adoption.tools import Tools
from ha.admin.kit.programs import run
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
