# SPDX-License-Identifier: GPL-2.0-or-later
"""What dlm_controld and its agent call, on two lab hosts. resources/test_gfs2_guests.py runs the real ones."""

import sys
import time

import pytest
from lxml import etree

from ha.root import shipped
from tests.bench.corosync_stack import OursOnCorosync
from tests.lab.hosts import Lab
from tests.real.support.corosync_host import NEEDS_COROSYNC
from tests.real.support.waiting import wait_for

pytestmark = NEEDS_COROSYNC

LOG = "/var/log/dlm-fence"


@pytest.fixture
def stack():
    with Lab(2) as lab:
        stack = OursOnCorosync(lab, fencing="yes", ha_cf="no")
        stack.start_all()
        stack.wait_ready()
        stack.configure()
        stack.wait_idle()
        yield stack


def fencings(host):
    history = etree.fromstring(host.run("stonith_admin -H '*' --output-as xml").stdout.encode())
    return [(each.get("target"), each.get("client"), each.get("status")) for each in history.iter("fence_event")]


def test_both_halves_call_the_fence_program_and_the_cluster_decides_the_race(stack):
    n1, n2 = stack.lab
    n1.run("crm_resource -r power --set-parameter pcmk_delay_base -v 'n1:40s;n2:10s'")
    stack.wait_idle()
    stack.lab.partition(["n1"])
    for host, peer_id in ((n1, 2), (n2, 1)):
        request = f"printf 'node={peer_id}\\nfail_time={int(time.time())}\\n'"
        command = f"{request} | {shipped('resource.d')}/lib/dlm-fence; echo exit $?"
        host.spawn(["sh", "-c", command], log=LOG, env={"HA_PYTHON": sys.executable})
    wait_for(lambda: "exit " in n1.read(LOG), "the program ends", 90)
    assert n1.read(LOG).splitlines()[-2:] == ["ha-dlm-fence: off of n2 was confirmed by power", "exit 0"]
    assert "requesting" not in n1.read(LOG)
    assert stack.lab.on() == [n1]
    assert fencings(n1) == [("n2", "crmd", "success")]


def test_the_calls_of_the_agent_controld(stack):
    n1, n2 = stack.lab
    enabled = "crm_attribute --type=crm_config --name=stonith-enabled --query --quiet --default=true"
    policy = "crm_attribute --type=crm_config --name=no-quorum-policy --query"
    n1.run("crm_attribute --name=stonith-enabled --delete")
    assert n1.run(enabled).stdout == "true\n"
    assert "value=freeze" not in n1.run(policy, check=False).stdout
    n1.run("crm_attribute --name=no-quorum-policy --update freeze")
    assert "value=freeze" in n1.run(policy).stdout

    n2.spawn(["sh", "-c", 'stonith_admin --reboot="$(crm_node -n)" --tag controld'])
    wait_for(lambda: not n2.is_on, "n2 has itself fenced", 60)
    wait_for(lambda: any(each[::2] == ("n2", "success") for each in fencings(n1)), "n1 records the fencing", 60)
