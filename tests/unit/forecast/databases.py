# SPDX-License-Identifier: GPL-2.0-or-later
"""An idle cluster with a database on three nodes, and the results that its agent reports."""

from ha.pe.simulate.edited_cib import Result
from tests.unit.forecast.clusters import DATABASE, REPLICATED, Idle
from tests.unit.rehearsal.test_rehearsal import NODES, NOW_S

LONELY = "cannot take over: the server on n3 does not answer"


def database(folder, agent="PostgreSQL", preferred=None):
    """Return a cluster whose primary of `db` is on n1, with `web`. The promoted role may prefer a further node."""
    db = {**DATABASE, "promotable": {"failure-timeout": "10min", "notify": True}, "monitor": "10s"}
    more = [{"location": {"resource": "db", "node": preferred, "role": "Promoted", "score": 50}}] * bool(preferred)
    constraints = [*REPLICATED["constraints"], *more]
    cluster = Idle(folder, NODES, resources={**REPLICATED["resources"], "db": db}, constraints=constraints)
    for element in cluster.cib.root.xpath("//*[@type='Stateful']"):
        element.set("type", agent)
    return cluster.set("n1", "master-db", "1000").set("n2", "master-db", "100").set("n3", "master-db", "100")


def report(cluster, node, reason, score=None):
    """Record the result of a monitor of `db`, which is a success if `reason` is None, and the score that it sets."""
    state, healthy = cluster.cib.node_state(node), 8 if node == "n1" else 0
    history = cluster.cib.histories(state)["db"]
    cluster.cib.record(history, Result("db", "monitor", 10_000, node, healthy, healthy, None))
    entry = history.find("lrm_rsc_op[@id='db_monitor_10000']")
    entry.set("last-rc-change", str(NOW_S))
    if reason is not None:
        entry.attrib.update({"rc-code": "191" if healthy else "190", "exit-reason": reason})
    if score is not None:
        cluster.cib.set_transient(state, "master-db", score)
    return cluster


def lonely_replica(folder, **options):
    """Return that cluster with n3 in standby, so that the replica on n2 could not take over."""
    return report(database(folder, **options).set("n3", "standby", "on"), "n2", LONELY, score="-1")
