# SPDX-License-Identifier: GPL-2.0-or-later
"""With self-fencing, a planned stop that ends quorum resets no machine, even if a service is slow to stop."""

import pytest

from ha.crm.model.self_fencing import proof_lifetime_ms
from tests.lab.hosts import now
from tests.machines import services
from tests.machines.cases import LAYERS
from tests.machines.test_self_fencing import TIMES_S, fencing_itself

STOP = "systemctl stop heartbeat"


@pytest.mark.parametrize("layer", LAYERS)
def test_stopping_two_nodes_at_once_lets_the_third_stop_its_services_first(layer):
    deadtime_s, timeout_s = TIMES_S[layer]
    stop_s = proof_lifetime_ms(deadtime_s * 1000) // 1000 + timeout_s
    with fencing_itself(layer) as (cluster, devices):
        serving, unit = cluster.group_node(), services.GROUP[-1]
        cluster[serving].write(
            f"/run/systemd/system/{unit}.service.d/slow.conf", f"[Service]\nExecStop=sleep {stop_s}\n"
        )
        cluster.run(serving, "systemctl daemon-reload")
        cluster.run(serving, f"ha resource set {unit} --op stop.timeout={2 * stop_s}s")
        with cluster.disturbing(*cluster.nodes, without=cluster.nodes):
            began = now()
            cluster.run_on_all(STOP, [name for name in cluster.nodes if name != serving])
            assert now() - began > stop_s and devices.fired == []
            assert not any(map(cluster.hosts_of, services.GROUP))
            assert devices.last_fed(cluster[serving]), "the watchdog was disarmed"
            cluster.run(serving, STOP)
        assert devices.fired == []
