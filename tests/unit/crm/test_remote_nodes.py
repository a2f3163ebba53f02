# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC's rules for remote nodes, and what the scheduler makes of the status that they produce."""

from __future__ import annotations

import itertools

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.attrd.msg import ClearNode, CountFailure
from ha.ccm.msg import ConfirmedDown
from ha.cib import schema
from ha.cib.model.document import Document
from ha.cib.msg import Answer, Version
from ha.crm import msg
from ha.crm.core.dc.pending_actions import ActionPhase
from ha.crm.model import PROTOCOL_VERSION
from ha.crm.model.status import Status
from ha.lib.machine import Local, Received, Remote
from ha.lrm.msg import History, OperationResult, Resource, RunOperation
from ha.remote.msg import RemoteHistory, SessionBegun
from ha.stonith.msg import BY_HAND, Fenced
from ha.te.msg import ActionDone, RequestAction
from tests.unit.crm.test_controller import VIEW, crmd, sent, view
from tests.unit.pe.small_cib import cib, plan, primitive

WEB = Resource(id="web", agent_class="ocf", provider="heartbeat", agent_type="Dummy")
VM = replace(WEB, id="vm")
R1 = Resource(id="r1", agent_class="ocf", provider="pacemaker", agent_type="remote")
RESOURCES = (
    '<primitive id="r1" class="ocf" provider="pacemaker" type="remote"/>'
    '<primitive id="fence" class="stonith" type="fence_switch"/>'
)
NODES = ("n1", "n2", "n3")
WEB_ON_R1 = '<rsc_location id="home" rsc="{}" node="r1" score="100"/>'


class Cluster:
    """The DC n1 with its CIB loaded. n2 and n3 have joined, and n2 is connected to r1."""

    def __init__(self, *, fencing=True, **meta):
        self.machine, self.effects = crmd("ccm", "cib", "stonithd", "attrd", "tengine"), []
        self.options = {"stonith-enabled": str(fencing).lower()}
        self.numbers, self.serials = itertools.count(1), {}
        view(self.machine, *NODES)
        for node in NODES[1:]:
            self.give(Remote(node, "crmd"), msg.LeaderIs(view=VIEW, term=0, dc="", established=False))
        for node in NODES[1:]:
            self.request_join(node, "1")
        self.dc = self.machine.dc
        self.load(cib(nodes=NODES, options=self.options))
        self.give(Local("lrmd"), History(results=[], running=[]))
        for node in NODES[1:]:
            self.join(node)
        self.report("n2", self.result(R1, "start", meta=meta))
        self.report("n2", SessionBegun(node="r1", session="s1"))

    def give(self, sender, message):
        self.effects = self.machine.step(Received(sender, message), 5)

    def load(self, text):
        self.dc.cib.query("")
        version = Version(admin_epoch=0, epoch=1, num_updates=0)
        request_id = next(key for key, scope in self.dc.cib.pending_queries.items() if not scope)
        self.give(Local("cib"), Answer(request_id=request_id, rc=0, xml=text.decode(), version=version))

    def request_join(self, node, incarnation):
        request = msg.JoinRequest(
            view=VIEW, term=1, incarnation=incarnation, feature_set=PROTOCOL_VERSION, knows_remote_nodes=True
        )
        self.give(Remote(node, "crmd"), request)

    def join(self, node, results=(), remotes=()):
        incarnation = f"life-{next(self.numbers)}"
        self.request_join(node, incarnation)
        self.serials[node] = incarnation, itertools.count(1)
        confirmation = msg.JoinConfirm(
            view=VIEW, term=1, incarnation=incarnation, results=list(results), running=[], remotes=list(remotes)
        )
        self.give(Remote(node, "crmd"), confirmation)
        assert self.dc.joins.is_confirmed(node)

    def key(self, target_rc=0):
        return f"1:{next(self.numbers)}:{target_rc}:{self.machine.member.context.te_uuid}"

    def result(self, resource, operation, rc=0, **fields):
        defaults = {"interval_ms": 0, "status": "done", "user_data": self.key(), "call_id": next(self.numbers)}
        return OperationResult(resource=resource, operation=operation, rc=rc, **defaults | fields)

    def report(self, node, result):
        incarnation, serials = self.serials[node]
        self.give(Remote(node, "crmd"), msg.Report(incarnation=incarnation, serial=next(serials), result=result))

    def on_r1(self, operation, rc=0, *, host="n2", **fields):
        result = self.result(WEB, operation, rc, node="r1", **fields)
        self.report(host, result)
        return result

    def request(self, task, resource=WEB, node="r1", router="n2", **meta):
        """Request an action as tengine does. Return its key, and the reason if it is refused."""
        if self.dc.transition.id is None:
            self.dc.graph.start("<transition_graph/>")
        agent = {"class": resource.agent_class, "provider": resource.provider, "type": resource.agent_type}
        request = RequestAction(
            transition_id=self.dc.transition.id, action_id=1, kind="rsc_op", task=task, node=node, router=router,
            transition_key=self.key(), resource={"id": resource.id, **agent}, meta=meta,
        )  # fmt: skip
        self.give(Local("tengine"), request)
        return request.transition_key, "".join(each.message.reason for each in sent(self.effects, ActionDone))

    def fence(self, node, **fields):
        self.give(Local("stonithd"), Fenced(request_id="f", target=node, action="reboot", ok=True, **fields))

    @property
    def r1(self):
        return self.dc.status.copy.nodes["r1"]

    def document(self, resources=None, top="web"):
        """Return a valid CIB with the DC's status."""
        resources = RESOURCES + (resources or primitive("web"))
        root = etree.fromstring(
            cib(nodes=NODES, options=self.options, resources=resources, constraints=WEB_ON_R1.format(top))
        )
        status = Status()
        for name, record in self.dc.status.copy.nodes.items():
            status.node(name, record.id)
            status.set_state(name, record.attributes)
            status.restore_history(record)
        root.replace(root.find("status"), etree.fromstring(status.take_writes()[-1].xml))
        root.attrib.update({"admin_epoch": "0", "epoch": "1", "num_updates": "0"})
        assert schema.load().check(Document(root)) is None
        return etree.tostring(root)

    def planned(self, *arguments):
        return {name for name in plan(self.document(*arguments)).executed() if "web" in name or "stonith" in name}


def probed_elsewhere(cluster):
    for node in NODES:
        cluster.dc.history.record_result(node, cluster.result(WEB, "monitor", 7, user_data=cluster.key(7)))


def test_a_session_brings_the_node_up():
    attributes = Cluster().r1.attributes
    assert [attributes[name] for name in ("remote_node", "in_ccm", "node_fenced", "connection_host")] == [
        "true", "true", "0", "n2",
    ]  # fmt: skip


def test_a_start_is_recorded_before_it_is_sent_even_with_fencing():
    cluster = Cluster()
    key, _ = cluster.request("start")
    action = cluster.dc.actions.by_key[key]
    assert (action.phase, action.member, action.content.node) == (ActionPhase.RECORDING, "n2", "r1")
    assert cluster.r1.is_active("web") and not sent(cluster.effects, msg.Order)


def test_a_new_session_has_a_running_resource_probed_and_then_monitored():
    cluster = Cluster()
    probed_elsewhere(cluster)
    cluster.on_r1("start")
    cluster.on_r1("monitor", interval_ms=10_000, meta={"timeout": "20000"})
    assert cluster.planned() == set()
    cluster.report("n2", SessionBegun(node="r1", session="s2"))
    assert cluster.planned() == {"web_monitor_0@r1", "web_monitor_10000@r1"}
    assert plan(cluster.document()).is_after("web_monitor_10000@r1", "web_monitor_0@r1")
    cluster.on_r1("monitor", call_id=1)
    assert cluster.planned() == {"web_monitor_10000@r1"}


def test_a_promoted_instance_keeps_its_role_while_it_is_probed():
    cluster = Cluster()
    cluster.on_r1("promote")
    cluster.report("n2", SessionBegun(node="r1", session="s2"))
    meta = '<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'
    graph = plan(cluster.document(f'<clone id="all">{meta}{primitive("web")}</clone>', "all"))
    assert graph.attributes("web_monitor_0@r1")["CRM_meta_op_target_rc"] == "8"


def test_a_migration_of_the_connection_keeps_the_attributes_and_probes_nothing():
    cluster = Cluster()
    cluster.on_r1("start")
    cluster.report("n3", cluster.result(R1, "monitor", 7, user_data=cluster.key(7), meta={"arrives_from": "n2"}))
    cluster.report("n3", SessionBegun(node="r1", session="s2", is_migration=True))
    cluster.report("n3", cluster.result(R1, "migrate_from"))
    cluster.report("n2", cluster.result(R1, "stop"))
    assert cluster.r1.in_cluster and not sent(cluster.effects, ClearNode)
    assert not cluster.r1.resources["web"].is_unverified
    cluster.on_r1("stop", host="n2")
    assert cluster.r1.is_active("web"), "only the current host's results count"


def test_a_stop_of_the_connection_takes_the_node_down():
    cluster = Cluster()
    cluster.report("n2", cluster.result(R1, "stop"))
    assert not cluster.r1.in_cluster
    assert cleared(cluster) == ["all"]


def cleared(cluster):
    return [each.message.scope for each in sent(cluster.effects, ClearNode) if each.message.node == "r1"]


@pytest.mark.parametrize("cause", ["lost connection", "active resource"])
def test_private_attributes_outlive_a_fencing_until_the_node_is_back(cause):
    cluster = Cluster()
    if cause == "lost connection":
        cluster.report("n2", cluster.result(R1, "monitor", 1, interval_ms=10_000))
    else:
        cluster.on_r1("start")
    cluster.report("n2", cluster.result(R1, "stop"))
    assert cleared(cluster) == ["public"]
    cluster.fence("r1", life="s1")
    assert cleared(cluster) == ["public"]
    cluster.request("start", R1, node="n2", router="")
    cluster.report("n2", SessionBegun(node="r1", session="s2"))
    assert cleared(cluster) == ["private"]


def test_a_session_that_has_ended_is_not_revived():
    cluster = Cluster()
    cluster.report("n3", SessionBegun(node="r1", session="s2", is_migration=True))
    cluster.report("n3", cluster.result(R1, "migrate_from"))
    cluster.report("n2", cluster.result(R1, "stop"))
    cluster.report("n2", cluster.result(R1, "migrate_from", 1, status="timeout"))
    cluster.report("n3", cluster.result(R1, "stop"))
    cluster.fence("r1", life="s2")
    assert (cluster.r1.session, cluster.r1.in_cluster) == ("s2", False)


@pytest.mark.parametrize("successor", ["none", "starting", "connected"])
def test_a_connection_that_another_member_has_taken_over_has_not_failed(successor):
    cluster = Cluster()
    if successor != "none":
        cluster.request("start", R1, node="n3", router="")
    if successor == "connected":
        cluster.report("n3", SessionBegun(node="r1", session="s2"))
        cluster.report("n3", cluster.result(R1, "start"))
    cluster.report("n2", cluster.result(R1, "monitor", 1, interval_ms=10_000))
    assert list(cluster.dc.status.copy.nodes["n2"].failures()) == [("r1", "monitor")] * (successor == "none")
    assert bool(sent(cluster.effects, CountFailure)) == (successor == "none")


@pytest.mark.parametrize(("operation", "is_counted"), [("migrate_to", False), ("migrate_from", False), ("start", True)])
def test_a_failed_migration_raises_no_fail_count(operation, is_counted):
    cluster = Cluster()
    cluster.report("n2", cluster.result(VM, operation, 1))
    assert bool(sent(cluster.effects, CountFailure)) == is_counted


def test_the_fencing_of_the_connection_host_leaves_the_node_as_it_is():
    cluster = Cluster()
    cluster.on_r1("start")
    cluster.fence("n2")
    assert cluster.r1.in_cluster and cluster.r1.is_active("web")
    assert [each.message.node for each in sent(cluster.effects, ClearNode)] == ["n2"]


@pytest.mark.parametrize(
    ("fields", "counts"), [({"life": "s1"}, True), ({"life": "s0"}, False), ({"device": BY_HAND}, True)]
)
def test_a_fencing_counts_only_for_the_current_session(fields, counts):
    cluster = Cluster()
    cluster.on_r1("start")
    cluster.fence("r1", **fields)
    assert (cluster.r1.is_active("web"), cluster.r1.attributes["node_fenced"] == "0") == (not counts, not counts)
    assert list(cluster.dc.status.copy.nodes["n2"].failures()) == [("r1", "monitor")] * counts
    assert not sent(cluster.effects, ConfirmedDown)


def test_an_operation_that_lost_its_connection_stays_pending_until_a_probe():
    cluster = Cluster()
    cluster.on_r1("start")
    key, _ = cluster.request("promote")
    cluster.on_r1("promote", 1, status="not connected", call_id=0, user_data=key)
    assert cluster.r1.resources["web"].pending_keys == {key} and not list(cluster.r1.failures())
    cluster.on_r1("monitor", user_data=cluster.request("monitor")[0])
    assert not cluster.r1.resources["web"].pending_keys


def test_without_fencing_a_stop_that_lost_its_connection_waits_for_the_next_one():
    cluster = Cluster(fencing=False)
    cluster.on_r1("start")
    cluster.report("n2", cluster.result(R1, "monitor", 1, interval_ms=10_000))
    cluster.on_r1("stop", 1, status="not connected", call_id=0)
    graph = plan(cluster.document(primitive("web", meta={"target-role": "Stopped"})))
    (start,) = (name for name in graph.executed() if name.startswith("r1_start"))
    assert graph.is_after("web_stop_0@r1", start)


@pytest.mark.parametrize("is_monitor_pending", [False, True])
def test_a_missing_connection_fails_unless_its_monitor_will_decide(is_monitor_pending):
    cluster = Cluster()
    if is_monitor_pending:
        cluster.request("monitor", R1, "n2", "", interval="10000")
    cluster.on_r1("monitor", 1, status="not connected", call_id=0)
    assert bool(list(cluster.dc.status.copy.nodes["n2"].failures())) is not is_monitor_pending


def test_a_repeated_old_result_does_not_replace_a_pending_start():
    cluster = Cluster()
    stop = cluster.on_r1("stop")
    cluster.request("start")
    cluster.report("n2", stop)
    assert cluster.r1.is_active("web")


def test_a_repeated_failure_of_an_earlier_monitor_is_ignored():
    cluster = Cluster()
    failure = cluster.on_r1("monitor", 7, interval_ms=10_000)
    cluster.on_r1("start")
    cluster.dc.history.clear_failure("r1", "web")
    cluster.report("n2", failure)
    assert list(cluster.r1.resources["web"].operations) == ["web_last_0"]


def test_a_monitor_that_fails_again_within_a_second_is_recorded():
    cluster = Cluster()
    cluster.on_r1("start")
    key = cluster.key()
    for rc in (0, 7, 0, 7):
        cluster.on_r1("monitor", rc, interval_ms=10_000, user_data=key, call_id=9)
        assert bool(list(cluster.r1.failures())) is bool(rc)


def test_a_join_does_not_bring_back_the_cleared_failure_of_a_monitor_that_has_recovered():
    cluster = Cluster()
    start, monitor = cluster.on_r1("start"), {"interval_ms": 10_000, "user_data": cluster.key(), "call_id": 90}
    failure = cluster.on_r1("monitor", 7, last_rc_change_s=10, **monitor)
    success = cluster.on_r1("monitor", last_rc_change_s=20, **monitor)
    cluster.dc.history.clear_failure("r1", "web")
    results = [start, replace(failure, is_past=True), success]
    history = RemoteHistory(begun=SessionBegun(node="r1", session="s1"), results=results, running=[])
    cluster.join("n2", [cluster.result(R1, "start")], [history])
    assert "web_last_failure_0" not in cluster.r1.resources["web"].operations


def test_a_join_adds_to_the_history_of_a_known_session():
    cluster = Cluster()
    cluster.on_r1("start")
    lost = RunOperation(resource=replace(WEB, id="db"), operation="start", timeout_ms=1, user_data="1:1:0:old")
    cluster.dc.history.record_pending("r1", lost)
    results = [cluster.result(VM, "start", node="r1")]
    history = RemoteHistory(begun=SessionBegun(node="r1", session="s1"), results=results, running=[])
    cluster.join("n2", [cluster.result(R1, "start")], [history])
    assert cluster.r1.active_resources() == ("db", "vm", "web")
    assert [name for name, each in cluster.r1.resources.items() if each.is_unverified] == ["db"]


def test_a_reload_of_the_cib_keeps_what_a_joined_host_has_reported():
    cluster = Cluster()
    earlier = cluster.document()
    cluster.on_r1("start")
    cluster.load(earlier)
    assert cluster.r1.is_active("web")


def test_a_refreshed_resource_counts_as_active_when_its_node_cannot_be_probed():
    cluster = Cluster()
    probed_elsewhere(cluster)
    cluster.on_r1("start")
    cluster.dc.resource_requests.clean_up(msg.Cleanup(request_id="c", node="r1", only_failed=False))
    cluster.report("n2", cluster.result(R1, "stop"))
    stopped = '<meta_attributes id="m"><nvpair id="t" name="target-role" value="Stopped"/></meta_attributes>'
    text = cluster.document().replace(b'type="remote"/>', f'type="remote">{stopped}</primitive>'.encode(), 1)
    graph = plan(text)
    (start,) = (name for name in graph.executed() if name.startswith("web_start"))
    assert graph.is_after(start, "stonith-r1-reboot@r1")


def test_a_simulated_failure_has_the_digest_of_the_real_monitor():
    cluster = Cluster()
    fields = {"interval_ms": 10_000, "meta": {"timeout": "20000"}, "parameters": {"server": "a"}}
    cluster.report("n2", cluster.result(R1, "monitor", **fields))
    cluster.dc.remote_nodes.on_fenced("r1")
    operations = cluster.dc.status.copy.find("n2", "r1").operations
    assert operations["r1_last_failure_0"]["op-digest"] == operations["r1_monitor_10000"]["op-digest"]


def test_a_refresh_leaves_a_running_connection_active():
    cluster = Cluster()
    cluster.dc.resource_requests.clean_up(msg.Cleanup(request_id="c", resource_id="r1", only_failed=False))
    assert cluster.dc.status.copy.is_active("n2", "r1")


def test_a_guest_loses_its_history_when_its_container_has_stopped():
    cluster = Cluster(container="vm")
    cluster.report("n2", cluster.result(VM, "start"))
    cluster.on_r1("start")
    cluster.report("n2", cluster.result(R1, "stop"))
    assert cluster.r1.is_active("web")
    cluster.report("n2", cluster.result(VM, "stop"))
    assert not cluster.r1.resources


def test_a_guest_that_has_become_a_remote_node_keeps_its_history_after_a_stop():
    cluster = Cluster(container="vm")
    cluster.report("n2", cluster.result(R1, "start", meta={"timeout": "20000"}))
    cluster.on_r1("start")
    cluster.report("n2", cluster.result(R1, "stop"))
    assert cluster.r1.is_active("web")


def test_a_connection_that_is_lost_in_maintenance_has_not_failed():
    cluster = Cluster()
    cluster.dc.remote_nodes.on_maintenance({"r1": True})
    cluster.report("n2", cluster.result(R1, "monitor", 1, interval_ms=10_000))
    assert cluster.dc.status.copy.find("n2", "r1").operations == {}


@pytest.mark.parametrize(
    ("is_in_maintenance", "session", "has_ended"), [(True, "s1", True), (True, "s0", False), (False, "s1", False)]
)
def test_a_connection_without_a_monitor_ends_when_it_drops_in_maintenance(is_in_maintenance, session, has_ended):
    cluster = Cluster()
    cluster.dc.remote_nodes.on_maintenance({"r1": is_in_maintenance})
    cluster.report("n2", SessionBegun(node="r1", session=session, is_dropped=True))
    assert bool(cluster.dc.status.copy.find("n2", "r1").operations) != has_ended
    assert cluster.r1.session == "s1"


def test_an_action_is_refused_unless_its_router_has_the_connection():
    cluster = Cluster()
    assert cluster.request("stop", router="n3")[1] == "n3 is not connected to remote node r1"
    assert cluster.request("stop", router="")[1] == "no member is connected to remote node r1"
    cluster.report("n2", cluster.result(R1, "migrate_to", meta={"migrate_source": "n2", "migrate_target": "n3"}))
    assert cluster.request("stop")[1] == "the connection to remote node r1 is migrating"


def test_a_connection_whose_history_has_only_its_monitor_is_used():
    cluster = Cluster()
    cluster.report("n2", cluster.result(R1, "start", deleted=True))
    cluster.report("n2", cluster.result(R1, "monitor", interval_ms=10_000))
    assert cluster.request("stop")[1] == ""


def test_a_pending_start_is_not_overtaken_before_its_lost_host_is_fenced():
    cluster = Cluster()
    cluster.request("start")
    cluster.dc.departures.on_lost("n2", "test")
    cluster.report("n3", cluster.result(R1, "start"))
    cluster.report("n3", SessionBegun(node="r1", session="s2"))
    assert cluster.request("stop", router="n3")[1].startswith("n2 is not fenced yet")
    cluster.fence("n2")
    assert cluster.request("stop", router="n3")[1] == ""


def test_a_session_cannot_take_the_name_of_a_cluster_node():
    cluster = Cluster()
    cluster.report("n2", SessionBegun(node="n3", session="s"))
    assert list(cluster.dc.status.copy.remote_nodes) == ["r1"]


def test_a_remote_node_is_deleted_only_when_it_is_disconnected_and_runs_nothing():
    cluster = Cluster()

    def remove():
        return cluster.dc.node_requests.change(None, msg.RemoveNode(request_id="r", node="R1")).reason

    cluster.on_r1("start")
    assert "stop its connection resource first" in remove()
    cluster.report("n2", cluster.result(R1, "stop"))
    assert "may still run resources" in remove()
    cluster.fence("r1", device=BY_HAND)
    assert remove() == "" and "r1" not in cluster.dc.status.copy.nodes
