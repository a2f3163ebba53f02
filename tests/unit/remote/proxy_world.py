# SPDX-License-Identifier: GPL-2.0-or-later
"""The proxy on n2 with the real cib cores of n1, the primary, and n2. The test plays the other workers."""

from __future__ import annotations

from lxml import etree

from ha.cib.msg import Write
from ha.ipc import codec
from ha.lib.machine import Arm, Connected, Disarm, Fired, Local, Note, Outbox, Received, Send, Started, Wall
from ha.remote.core.proxy.router import Proxy
from tests.unit.cib.world import World

CONNECTD = Local("connectd")
CIB = """<cib><configuration><crm_config><cluster_property_set id="options">
<nvpair id="acl" name="enable-acl" value="false"/></cluster_property_set></crm_config>
<nodes><node id="7" uname="n1"/><node id="uuid" uname="n2"/><node id="r1" uname="r1" type="remote"/></nodes>
<resources><primitive id="r1" class="ocf" provider="pacemaker" type="remote"/>
<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="db" class="ocf" provider="heartbeat" type="Dummy"/></resources></configuration>
<status><node_state id="7" uname="n1" in_ccm="true"/><node_state id="uuid" uname="n2" in_ccm="false"/>
<node_state id="r1" uname="r1" remote_node="true" in_ccm="true"><lrm id="r1"><lrm_resources>
<lrm_resource id="web" class="ocf" provider="heartbeat" type="Dummy"/></lrm_resources></lrm></node_state>
</status></cib>"""


class CibWorld:
    def __init__(self):
        self.cibs = World("n1", "n2")
        self.cibs.view("n1", "n2")
        self.cibs.settle()
        self.configure(CIB)

    def configure(self, xml):
        request = self.cibs.write("n1", Write(request_id="", operation="modify", xml=xml, allow_create=True))
        self.cibs.settle(1)
        assert self.cibs.nodes["n1"].written(request).outcome == "committed", self.cibs.nodes["n1"].written(request)

    def enable_acls(self, user, **xpaths):
        """Turn ACLs on, with one permission of each given kind for `user`."""
        rights = "".join(f'<acl_permission id="may-{kind}" kind="{kind}" xpath="{at}"/>' for kind, at in xpaths.items())
        self.configure(
            '<cib><configuration><crm_config><cluster_property_set id="options"><nvpair id="acl" value="true"/>'
            f'</cluster_property_set></crm_config><acls><acl_role id="role">{rights}</acl_role>'
            f'<acl_target id="{user}"><role id="role"/></acl_target></acls></configuration></cib>'
        )

    def cib(self):
        return etree.fromstring(self.cibs.nodes["n1"].disk.shown)


class ProxyWorld(CibWorld):
    def __init__(self):
        super().__init__()
        self.outbox = Outbox()
        self.to_host = []
        """The elements sent to any host, as (node, element)."""
        self.asked = []
        """The unanswered requests to workers other than the cib, as (worker, message)."""
        self.logged = []
        self.timers = {}
        self.sessions = 0
        self.proxy = Proxy(self.outbox, lambda node, element: self.to_host.append((node, element)))
        self.give(Started("n2-1", 1))
        self.give(Wall(1_700_000_000_000))
        for worker in ("cib", "attrd", "crmd", "stonithd"):
            self.give(Connected(Local(worker)))

    def give(self, event):
        is_consumed = self.proxy.on_event(event)
        self._carry_out()
        return is_consumed

    def notify(self, envelope, node="r1"):
        self.proxy.on_notification(node, etree.fromstring(envelope))
        self._carry_out()

    def _carry_out(self):
        cib = self.cibs.nodes["n2"]
        while effects := self.outbox.take():
            for effect in effects:
                match effect:
                    case Send(Local("cib"), message):
                        cib.receive(CONNECTD, message)
                    case Send(Local(worker), message):
                        self.asked.append((worker, codec.decode(codec.encode(message))))
                    case Arm(timer, deadline):
                        self.timers[timer] = deadline
                    case Disarm(timer):
                        del self.timers[timer]
                    case Note(_, text):
                        self.logged.append(text)
            self.cibs.run(1)
            replies, cib.replies[:] = cib.replies[:], []
            for reply in replies:
                assert self.proxy.on_event(Received(Local("cib"), reply))

    def wait(self, duration_ms):
        end = self.outbox.now + duration_ms
        while due := sorted((at, timer) for timer, at in self.timers.items() if at <= end):
            self.outbox.begin(self.timers.pop(due[0][1]))
            assert self.give(Fired(due[0][1]))
        self.outbox.begin(end)

    def answer(self, kind, **fields):
        """Answer the oldest request to a worker, and return that request."""
        worker, request = self.asked.pop(0)
        assert self.give(Received(Local(worker), kind(request_id=request.request_id, **fields)))
        return request

    def connect(self, server, node="r1"):
        self.sessions += 1
        tool = Tool(self, node, f"s{self.sessions}")
        tool.notify("new", f'lrmd_ipc_server="{server}"')
        return tool


class Tool:
    """One session of a tool that runs as root on its host."""

    def __init__(self, world, node, session):
        self.world, self.node, self.session = world, node, session

    def notify(self, operation, attributes="", content=""):
        head = f'lrmd_ipc_proxy lrmd_ipc_op="{operation}" lrmd_ipc_session="{self.session}" {attributes}'
        self.world.notify(f"<{head}>{content}</lrmd_ipc_proxy>", self.node)

    def send(self, request, waits=True):
        attributes = f'lrmd_ipc_user="root" lrmd_ipc_msg_id="5" lrmd_ipc_msg_flags="{0x300 if waits else 0x100}"'
        self.notify("request", attributes, f"<lrmd_ipc_msg>{request}</lrmd_ipc_msg>")

    def received(self):
        """Remove and return what the session was sent, as (operation, message or None)."""
        own = [each for each in self.world.to_host if each[1].get("lrmd_ipc_session") == self.session]
        self.world.to_host[:] = [each for each in self.world.to_host if each not in own]
        assert all(node == self.node for node, _ in own)
        return [(element.get("lrmd_ipc_op"), element.find("lrmd_ipc_msg/*")) for _, element in own]

    def operations(self):
        return [operation for operation, _ in self.received()]

    def cib(self, operation, section="", options=0, xml=""):
        """Make a synchronous CIB request that claims to be root's. Return its error number and its output."""
        request = etree.Element("cib_command", cib_op=operation, cib_section=section, cib_callid="2")
        request.attrib.update({"cib_callopt": str(0x1000 | options), "cib_user": "root", "acl_target": "root"})
        if xml:
            etree.SubElement(request, "cib_calldata").append(etree.fromstring(xml))
        self.send(etree.tostring(request, encoding="unicode"))
        [(kind, reply)] = self.received()
        assert (kind, reply.get("cib_callid")) == ("response", "2")
        return -int(reply.get("cib_rc")), reply.find("cib_calldata/*")
