# SPDX-License-Identifier: GPL-2.0-or-later
"""Real tools on the survivor of two nodes, while the fencing of its peer is delayed."""

from __future__ import annotations

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from ha.client.tokens import Role, create_token
from tests.real.support import cluster
from tests.real.support.mgmtd_server import serving
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

DELAY = """\
<configuration><resources><primitive id="power-switch"><instance_attributes id="power-switch-parameters">
  <nvpair id="power-switch-delay" name="pcmk_delay_base" value="n2:600s"/>
</instance_attributes></primitive></resources></configuration>
"""
CREATE = '<primitive id="late" class="ocf" provider="heartbeat" type="Dummy"/>'


def test_changes_wait_for_the_confirmation_and_transient_attributes_do_not() -> None:
    with ThreadPoolExecutor() as pool, cluster.running(2) as c, contextlib.ExitStack() as stack:
        c.load(DELAY)
        root = c.layout.root("n1")
        token = create_token(root, "alice", Role.ADMIN)
        api = stack.enter_context(stack.enter_context(serving(c.folder / "log", "--root", root.prefix)).client(token))
        wait_for(lambda: api.get("/v1/status").status_code == 200, "mgmtd knows the token")
        c.order("off n2")
        wait_for(lambda: "n2" not in c.run("n1", "crm_node", "--partition").stdout, "n2 is lost")
        by_ha = pool.submit(c.run, "n1", "ha", "option", "set", "batch-limit=7", "--no-wait")
        by_mgmtd = pool.submit(api.post, "/v1/nodes/n2/standby?wait=false")
        by_agent = pool.submit(c.run, "n1", "crm_attribute", "--name", "standalone", "--update", "n1")
        impatient = c.run("n1", "cibadmin", "--timeout=2", "-C", "-o", "resources", "-X", CREATE, check=False)
        assert impatient.returncode == 124 and "may still be made" in impatient.stderr
        for node in ("n1", "n2"):
            c.run("n1", "crm_attribute", "--node", node, "--lifetime", "reboot", "--name", "lsn", "--update", "7")
        assert api.post("/v1/resources/power-switch/cleanup?wait=false").is_success
        cib = c.run("n1", "cibadmin", "--query").stdout
        assert cib.count('name="lsn"') == 2 and "standalone" not in cib
        assert not any(call.done() for call in (by_ha, by_mgmtd, by_agent))

        c.run("n1", "stonith_admin", "--confirm", "n2")
        assert by_ha.result().returncode == by_agent.result().returncode == 0 and by_mgmtd.result().is_success
        cib = c.run("n1", "cibadmin", "--query").stdout
        assert all(text in cib for text in ('name="standalone"', 'name="batch-limit"', 'id="late"', 'name="standby"'))
