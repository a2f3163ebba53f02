# SPDX-License-Identifier: GPL-2.0-or-later
"""The node n1 of a running cluster as `ha.client` sees it: one thread answers on the sockets of its workers.

Writes go through the real CIB model. The DC runs the real scheduler, but only while a client waits for it, so a test
always takes the same course.
"""

import contextlib
import selectors
import socket
import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

from lxml import etree

from ha import __version__
from ha.attrd.msg import Attribute, Attributes, AwaitAttribute, QueryAttributes, UpdateAttribute, Updated
from ha.cib.language.history import NOT_RUNNING, TransitionKey
from ha.cib.language.refusal import Refusal
from ha.cib.model.document import Document
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Answer, GetStorage, Query, Storage, Write, Written
from ha.cib.schema import load as load_schema
from ha.client.plan.prediction import step_of
from ha.crm.msg import Cleanup, Done, FollowTrial, GetState, NodeReport, State, TrialResults
from ha.ipc import codec
from ha.ipc.frames import FrameReader, frame
from ha.ipc.hello import PROTOCOL, Hello, Welcome
from ha.ipc.limits import MAX_FRAME_BYTES
from ha.lrm.msg import OperationResult, Resource
from ha.pe.core.engine import decide_on
from ha.pe.core.reading import read
from ha.pe.simulate.cluster_player import ClusterPlayer
from ha.pe.simulate.edited_cib import EditedCib
from ha.root import Root
from tests.unit.fake_clock import FakeClock

WORKERS = ("cib", "crmd", "attrd")
MAX_TRANSITIONS = 10


def named_root(folder):
    root = Root(str(folder))
    root.config_dir.mkdir(parents=True)
    (root.config_dir / "nodeinfo").write_text("n1\n")
    return root


class FakeNode:
    def __init__(self, root, cib):
        self.root, self.cib, self.clock = root, cib, FakeClock()
        self.attributes = {}
        """attrd's values, by node and name."""
        self.exit_codes = {}
        """Of the agents' calls that fail, by "ACTION RESOURCE" or "ACTION RESOURCE NODE"."""
        self.calls = []
        """What the agents and fence devices have done, such as "start web n1" and "fence n2"."""
        self.retries = ()
        """If set, the DC is never idle, and gives these reasons."""
        self.on_request = lambda request: None
        """Sees each request first, and may return the answer."""
        self._results, self._scheduled = defaultdict(list), None

    @property
    def configuration(self):
        return etree.tostring(etree.fromstring(self.cib).find("configuration"), encoding="unicode")

    def answer(self, request):
        """Return the answer of a healthy worker."""
        match request:
            case Query(request_id=name):
                return Answer(request_id=name, xml=self.cib.decode(), version=Document.from_bytes(self.cib).version)
            case Write():
                return self._write(request)
            case GetStorage():
                return Storage(request_id=request.request_id, failing={})
            case GetState():
                return self._state(request)
            case Cleanup():
                self._clean_up(request)
                return Done(request_id=request.request_id)
            case FollowTrial(node=node):
                for each in request.validations:
                    self._call("validate-all", each.resource.id, node)
                oldest, self._results[node] = self._results[node][:1], self._results[node][1:]
                return TrialResults(request_id=request.request_id, results=oldest)
            case UpdateAttribute():
                self.attributes[request.node, request.name] = request.value
                return Updated(request_id=request.request_id)
            case AwaitAttribute():
                return Updated(request_id=request.request_id)
            case QueryAttributes():
                found = [Attribute(*key, value) for key, value in self.attributes.items() if value is not None]
                wanted = [each for each in found if request.node in ("", each.node) and request.name in ("", each.name)]
                return Attributes(request_id=request.request_id, attributes=wanted)
        raise AssertionError(f"unexpected request {request}")

    def _write(self, request):
        document = Document.from_bytes(self.cib)
        try:
            apply_write(document, request, load_schema(), is_live=True)
        except Refusal as refusal:
            return Written(request_id=request.request_id, outcome="refused", rc=refusal.rc, reason=str(refusal))
        self.cib = etree.tostring(document.root)
        return Written(request_id=request.request_id, outcome="committed", version=document.version)

    def _state(self, request):
        if request.node == "dc":
            self.settle()
        report = NodeReport(release=__version__)
        return State(
            request_id=request.request_id, node=request.node, fsm="S_IDLE", dc="n1", idle=not self.retries,
            is_backing_off=bool(self.retries), waits=self.retries, report=report,
            version=Document.from_bytes(self.cib).version,
        )  # fmt: skip

    def _clean_up(self, request):
        cib, name = etree.fromstring(self.cib), request.resource_id
        failed = "[lrm_rsc_op[contains(@id, '_last_failure_')]]" if request.only_failed else ""
        for each in cib.xpath(f"//lrm_resource[@id='{name}']{failed} | //status//nvpair[contains(@name, '-{name}#')]"):
            each.getparent().remove(each)
        self.cib = etree.tostring(cib)

    def settle(self):
        """Run transitions until the scheduler wants nothing more."""
        for _ in range(MAX_TRANSITIONS):
            if self._scheduled == (state := (self.cib, int(self.clock.time()))):
                return
            self._scheduled = state
            self._run_transition(read(*state))
        raise AssertionError(f"the cluster does not become idle: {self.calls}")

    def _run_transition(self, cluster):
        graph, cib, failures = decide_on(cluster).graph_xml, EditedCib(self.cib), []
        for action in etree.fromstring(graph).iterfind("synapse/action_set/rsc_op"):
            step = step_of(action, 1)
            if code := self._exit_code("probe" if step.is_probe else step.operation, step.resource, step.node):
                failures.append(f"{step.resource}_{step.operation}_{step.interval_ms}@{step.node}={code}")
        ClusterPlayer(cib, graph, failures, lambda name: bool(cluster.find(name)), self._on_played, print).play()
        self.cib = cib.text()

    def _on_played(self, item):
        given = item.attributes
        if item.tag == "fencing_action":
            self.calls.append(f"fence {given['target']}")
        elif item.tag == "rsc_action":
            self._call(given["op"], given["resource"], given["node"], int(given.get("interval", 0)))

    def _call(self, operation, resource, node, interval_ms=0):
        action, wanted = ("probe", NOT_RUNNING) if (operation, interval_ms) == ("monitor", 0) else (operation, 0)
        code = self._exit_code(action, resource, node)
        reason = f"cannot {action}" if code else ""
        self.calls.append(f"{action} {resource} {node}")
        result = OperationResult(
            resource=Resource(resource, "ocf", "Dummy"), operation=operation, interval_ms=interval_ms, call_id=1,
            rc=code or wanted, status="done", user_data=str(TransitionKey(1, 1, wanted, "dc")), exit_reason=reason,
            output=f"output of {action}" + (reason and f"\nocf-exit-reason:{reason}"),
        )  # fmt: skip
        self._results[node].append(result)

    def _exit_code(self, action, resource, node):
        return self.exit_codes.get(f"{action} {resource}") or self.exit_codes.get(f"{action} {resource} {node}")

    def forget_calls(self):
        self.calls.clear()
        self._results.clear()


@contextlib.contextmanager
def running_node(folder, cib):
    """Yield a FakeNode whose cluster is idle. An exception in its thread is raised at the end."""
    node, has_ended = FakeNode(named_root(folder), cib), threading.Event()
    node.settle()
    node.forget_calls()
    node.root.run_dir.mkdir(parents=True)
    with selectors.DefaultSelector() as selector, ThreadPoolExecutor(1) as pool:
        for worker in WORKERS:
            listener = socket.create_server(node.root.socket_address(worker), family=socket.AF_UNIX)
            selector.register(listener, selectors.EVENT_READ)
        ours, theirs = socket.socketpair()
        selector.register(theirs, selectors.EVENT_READ, FrameReader(MAX_FRAME_BYTES))
        served = pool.submit(_serve, node, selector, has_ended)
        try:
            yield node
        finally:
            has_ended.set()
            ours.close()
            served.result()


def _serve(node, selector, has_ended):
    try:
        while not has_ended.is_set():
            for key, _ in selector.select():
                if key.data is None:
                    selector.register(key.fileobj.accept()[0], selectors.EVENT_READ, FrameReader(MAX_FRAME_BYTES))
                elif data := key.fileobj.recv(65_536):
                    for body in key.data.feed(data):
                        key.fileobj.sendall(frame(codec.encode(_reply(node, codec.decode(body))), MAX_FRAME_BYTES))
                else:
                    selector.unregister(key.fileobj).fileobj.close()
    finally:
        for key in selector.get_map().values():
            key.fileobj.close()


def _reply(node, request):
    if isinstance(request, Hello):
        return Welcome(protocol=PROTOCOL, name="fake", incarnation="1", node="n1")
    return node.on_request(request) or node.answer(request)
