# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster in a file, with the nodes and tools that a move uses. It fails as soon as a service would be disturbed."""

import copy
import functools
import time

import msgspec
from lxml import etree

from ha import __version__
from ha.admin.adoption import maintenance, model, readiness
from ha.admin.adoption.model import OTHER, Membership, NodeReport, NodeState
from ha.admin.adoption.move import Move
from ha.admin.adoption.sbd.facts import SbdFacts
from ha.admin.adoption.survey import survey
from ha.admin.kit.cib_text import parsed, view
from ha.admin.kit.lock import cluster_lock
from ha.admin.kit.peers import Peers, on_each
from ha.admin.kit.server import Reply
from ha.admin.kit.shell import Shell
from ha.client.errors import ClientError
from ha.client.plan.prediction import predict, step_of
from ha.client.source.file import CibFile
from ha.pe.core.engine import decide_on
from ha.pe.simulate.edited_cib import EditedCib
from ha.root import Root

NODES = ("n1", "n2")
MEMBERSHIP = Membership(size=2, has_two_node=False, has_quorum_device=False, skew_ms=13_200)
CIB = """<cib validate-with="pacemaker-3.9" crm_feature_set="3.16.1" admin_epoch="0" epoch="9" num_updates="0"
have-quorum="1" dc-uuid="1"><configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options"/></crm_config>
<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
<resources>
<primitive id="power" class="stonith" type="fence_apc"><instance_attributes id="power-p">
<nvpair id="power-hosts" name="pcmk_host_list" value="n1 n2 r1"/></instance_attributes></primitive>
<primitive id="r1" class="ocf" provider="pacemaker" type="remote"/>
<primitive id="db" class="ocf" provider="pacemaker" type="Dummy"/>
<group id="shop"><primitive id="web" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="web-m">
<nvpair id="web-maintenance" name="maintenance" value="false"/></meta_attributes></primitive></group>
</resources><constraints>
<rsc_location id="db-far" rsc="db"><rule id="has-disk" score="-INFINITY">
<expression id="disk" attribute="disk" operation="not_defined"/></rule></rsc_location>
<rsc_location id="web-near" rsc="shop" node="n2" score="100"/>
<rsc_order id="db-first" first="db" then="shop"/>
<rsc_ticket id="with-ticket" rsc="shop" ticket="main"/>
</constraints></configuration><status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
<tickets><ticket_state id="main" granted="true"/></tickets></status></cib>"""


@functools.cache
def idle_cib(text=CIB):
    """Return the CIB once db runs on the remote node r1, and web, which depends on it and on a ticket, on n2."""
    connected = EditedCib(predict(text.encode(), int(time.time())).cib)
    connected.set_transient(connected.node_state("r1"), "disk", "1")
    return predict(connected.text(), int(time.time())).cib


def with_options(data, **options):
    cib = EditedCib(data)
    for name, value in options.items():
        cib.set_option(name.replace("_", "-"), value)
    return cib.text()


class Killed(BaseException):
    """The coordinator has been killed."""


class FakeCluster:
    def __init__(self, folder, data=None):
        self.path = folder / "cib.xml"
        self.path.write_bytes(data or idle_cib())
        self.truth = self.cib.find("status")
        """What probes find."""
        self.managers = dict.fromkeys(NODES, "Pacemaker")
        self.records = dict.fromkeys(NODES)
        self.stored_epochs = (0, 0)
        self.unreachable = set()
        self.changes = []
        self.killed_after = None

    @property
    def cib(self):
        return parsed(self.path.read_bytes())

    def survey(self, target, on="n1"):
        with cluster_lock(Shell(Root.choose(), on), "", dry_run=True) as lock:
            return survey(FakePeers(self, on), lock, target)

    def move(self, target, on="n1"):
        tools = {each: _Tools(self, on, each) for each in OTHER}
        found = self.survey(target, on)
        assert not found.is_blocked, found.concerns
        return Move(found, FakePeers(self, on), tools, report=print, timeout_s=0).run()

    def note(self, change):
        if self.killed_after is not None and len(self.changes) >= self.killed_after:
            raise Killed
        self.changes.append(change)

    def serve(self, node, request):
        if node in self.unreachable:
            raise ClientError(69, f"no route to {node}")
        match request:
            case model.GetState():
                state = {"manager": self.managers[node], "record": self.records[node]}
                return NodeState(release=__version__, stored_epochs=self.stored_epochs, **state)
            case model.GetCib():
                return self.path.read_text()
            case model.Check():
                return NodeReport(concerns=(), membership=MEMBERSHIP, sbd=SbdFacts())
        self.note(f"{type(request).__name__} {node}")
        match request:
            case model.Store(record):
                self.records[node] = record
            case model.Stop():
                assert maintenance.is_on(self.cib, None)
                self.managers[node] = None
            case model.Start(manager):
                assert OTHER[manager] not in self.managers.values()
                if not any(self.managers.values()):
                    self._probe(is_connected=False)
                self.managers[node] = manager
        return None

    def set_standby(self, node, is_on):
        entry = self.cib.find(f"configuration/nodes/node[@uname='{node}']")
        block = etree.SubElement(entry, "instance_attributes", id=f"{node}-attributes")
        etree.SubElement(block, "nvpair", id=f"{node}-standby", name="standby", value="on" if is_on else "off")
        entry[:] = [block]
        self.path.write_bytes(etree.tostring(entry.getroottree()))

    def act(self):
        cib = self.cib
        plan = plan_of(cib)
        assert not readiness.disturbances(view(self.path.read_bytes()), plan)
        if any((step.operation, step.resource) == ("start", "r1") for step in plan):
            self._probe(is_connected=True)

    def _probe(self, *, is_connected):
        cib, status = self.cib, copy.deepcopy(self.truth)
        etree.strip_elements(status, "tickets", "transient_attributes")
        if is_connected:
            status.extend(cib.findall("status/tickets"))
        else:
            status.find("node_state[@id='r1']")[:] = []
            status.find("node_state[@id='r1']").set("in_ccm", "false")
            for entry in status.iterfind(".//lrm_resource[@id='r1']/lrm_rsc_op[@operation='start']"):
                entry.set("operation", "stop")
        cib.replace(cib.find("status"), status)
        self.path.write_bytes(etree.tostring(cib))


def plan_of(cib):
    return list(_plan_of_text(etree.tostring(cib)))


@functools.lru_cache(maxsize=256)  # the moves that are killed at each step pass through the same CIBs
def _plan_of_text(text):
    graph = etree.fromstring(decide_on(view(text)).graph_xml)
    return [step for each in graph.iterfind("synapse/action_set/*") if (step := step_of(each, 1))]


class FakePeers(Peers):
    def __init__(self, cluster, own):
        super().__init__(Shell(Root.choose(), own), "adoption")
        self._cluster = cluster

    def send(self, request, nodes):
        """Ask one node at a time, so that a kill always has the same effect."""
        failures = {}
        for node in nodes:
            failures |= on_each(lambda name: self.ask(name, request, object), [node])[1]
        for failure in failures.values():
            raise failure

    def _exchange(self, node, data):
        answer = self._cluster.serve(node, msgspec.json.decode(data, type=model.Request))
        return b"Welcome!\n" + msgspec.json.encode(Reply(answer)) + b"\n"


class _Tools:
    plan = staticmethod(plan_of)

    def __init__(self, cluster, node, manager):
        self._cluster, self._node, self._manager = cluster, node, manager

    def query(self):
        assert self._cluster.managers[self._node] == self._manager
        return self._cluster.path.read_bytes()

    def modify(self, section):
        self._write("modify", xml=etree.tostring(section, encoding="unicode"))

    def delete(self, xpath):
        self._write("delete-all", xpath=xpath)

    def set_transient(self, node, name, value):
        self._cluster.note(name)
        cib = EditedCib(self.query())
        cib.set_transient(cib.node_state(node), name, value)
        self._cluster.path.write_bytes(cib.text())

    def set_standby(self, node, is_on):
        self._cluster.set_standby(node, is_on)

    def await_idle(self, timeout_s):
        self._cluster.act()

    def _write(self, operation, **operands):
        self._cluster.note(operation)
        assert CibFile(self._cluster.path, "test").write(operation, **operands).outcome == "committed"
        self._cluster.act()
