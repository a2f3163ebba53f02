# SPDX-License-Identifier: GPL-2.0-or-later
"""A real stonithd masks the secrets of a device in what its agent prints."""

import pytest

from ha.runner import secrets
from ha.stonith.msg import Fenced, FenceNode
from tests.real.support.stonith_node import VIEW, StonithNode

pytestmark = [pytest.mark.gate, pytest.mark.heavy]

AGENT = """#!/bin/sh
given=$(cat)
case $given in
action=metadata*) echo '<resource-agent><parameters><parameter name="plug"/><parameter name="kg2">
<shortdesc>Kg key for IPMIv2</shortdesc></parameter></parameters>
<actions><action name="off"/><action name="list"/></actions></resource-agent>';;
action=list*) echo weak-outlet,;;
*) echo refused: $(echo "$given" | sed -n 's/^\\(kg2\\|password\\|state\\|username\\)=//p' | sort) >&2; exit 1;;
esac
"""


def test_a_failure_is_masked_and_the_list_of_targets_is_not(short_path):
    parameters = {
        "password": "weak", "kg2": "hush-declared", "state": secrets.MAGIC, "username": "admin",
        "pcmk_host_check": "dynamic-list", "pcmk_host_map": "n3:weak-outlet",
    }  # fmt: skip
    node = StonithNode(short_path, present=("n1",), agent="fence_repeat", parameters=parameters)
    agent = node.root.path("/usr/sbin/fence_repeat")
    agent.parent.mkdir(parents=True)
    agent.write_text(AGENT)
    agent.chmod(0o755)
    secrets.write(node.root, "power", "state", "hush-stored")
    node.start()
    try:
        node.crmd.send(FenceNode(request_id="f1", target="n3", action="off", timeout_ms=5_000, view=VIEW))
        assert "refused: admin ****** ****** ******" in node.crmd.receive(Fenced).reason
    finally:
        node.stop()
