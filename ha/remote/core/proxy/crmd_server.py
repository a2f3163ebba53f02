# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests to Pacemaker's controller: crm_node, crmadmin, and crm_resource's cleanup, refresh and fail."""

from __future__ import annotations

from lxml import etree

from ha.cib.language.node_names import node_key, numeric_ids
from ha.cib.language.values import is_true
from ha.cib.model.document import FEATURE_SET
from ha.crm.msg import Cleanup, Done, FailResource, GetState, State
from ha.remote.core.proxy.access import acls_apply, check_history_removal, read_cib
from ha.remote.core.proxy.calls import Call, Element, Refused, name_in, number_in, wrapped
from ha.remote.core.proxy.tasks import CRMD, Ask, Asking, Task


def serve(call: Call) -> Task:
    """Handle one request. A waiting tool gets an acknowledgement, and then the reply as an event. Raises Refused."""
    task = name_in(call.request, "crm_task")
    if task == "hello":
        call.acknowledge()
    elif task == "node-info":
        _reply(call, task, (yield from _node_info(call)))
    elif task == "list-nodes":
        nodes = etree.Element("nodes")
        for name, (number, state) in (yield from _cluster_nodes()).items():
            etree.SubElement(nodes, "node", id=number, uname=name, in_ccm=state)
        _reply(call, task, nodes)
    elif task == "ping":
        yield from _ping(call)
    elif task in ("lrm_delete", "lrm_fail", "probe_again"):
        yield from _act_on_resource(call, task)
    else:
        raise Refused(f"the controller request {task!r} is not supported on remote hosts")


def _reply(call: Call, task: str, data: Element | None, sender: str = "") -> None:
    reference = name_in(call.request, "reference")
    reply = etree.Element("crmd_reply", t="crmd", subt="response", version=FEATURE_SET, reference=reference)
    reply.set("crm_task", task)
    if sender:
        reply.set("src", sender)
    call.acknowledge()
    call.reply(reply if data is None else wrapped(reply, "crm_xml", data))


def _cluster_nodes() -> Asking[dict[str, tuple[str, str]]]:
    """Return the number and the state, member or lost, of each cluster node by name."""
    entries = yield from read_cib(xpath="/cib/configuration/nodes/node", no_children=True)
    states = yield from read_cib(xpath="/cib/status/node_state", no_children=True)
    members = {node_key(state.get("uname", "")) for state in states if is_true(state.get("in_ccm"))}
    ids = {node_key(node.get("uname", "")): node.get("id", "") for node in entries if node.get("type") != "remote"}
    return {name: (number, "member" if name in members else "lost") for name, number in numeric_ids(ids).items()}


def _node_info(call: Call) -> Asking[Element]:
    """Describe the cluster node with the request's id, or else the remote node, which has no numeric id."""
    [root] = yield from read_cib(no_children=True)
    info = etree.Element(
        "node", {"crm_subsystem": "crmd", "have-quorum": str(is_true(root.get("have-quorum"))).lower()}
    )
    wanted = number_in(call.request, "id")
    if wanted <= 0:
        info.attrib.update({"id": call.node, "uname": call.node, "crmd": "member", "remote_node": "true"})
        return info
    for name, (number, state) in (yield from _cluster_nodes()).items():
        if number == str(wanted):
            info.attrib.update({"id": number, "uname": name, "crmd": state, "remote_node": "false"})
    return info


def _ping(call: Call) -> Task:
    subsystem = name_in(call.request, "crm_sys_to")
    node = "dc" if subsystem == "dc" else name_in(call.request, "crm_host_to")
    state: State | Done = yield Ask(CRMD, GetState(request_id="", node=node))
    if not isinstance(state, State) or not state.fsm:
        raise Refused("there is no DC" if node == "dc" else f"the crmd of {node!r} is not reachable")
    data = etree.Element("ping_response", crm_subsystem=subsystem, crmd_state=state.fsm, result="ok")
    _reply(call, "ping", data, state.node)


def _act_on_resource(call: Call, task: str) -> Task:
    """Clean up or fail a resource, or probe all again. The tool clears fail counts through attrd beforehand."""
    data = call.request.find("crm_xml/*")
    if data is None:
        raise Refused(f"the request {task} has no data")
    primitive = data.find("primitive")
    node, resource = name_in(data, "on_node"), "" if primitive is None else name_in(primitive, "id")
    if task != "probe_again" and not (node and resource):
        raise Refused(f"the request {task} needs a node and a resource")
    request: Cleanup | FailResource
    if task == "lrm_fail":
        if (yield from acls_apply(call.node)):
            raise Refused(f"only root and hacluster may fail {resource!r} (ACLs are on)")
        request = FailResource(request_id="", resource_id=resource, node=node)
    else:
        yield from check_history_removal(call.node, node, resource)
        request = Cleanup(request_id="", resource_id=resource, node=node, only_failed=False)
    done: Done = yield Ask(CRMD, request)
    if done.rc:
        raise Refused(done.reason)
    _reply(call, "lrm_invoke", None)
