# SPDX-License-Identifier: GPL-2.0-or-later
"""Clusters of n1, n2 and n3 whose resources run on n1."""

import time

from lxml import etree

from ha.pe.view import view_of
from tests.unit.form.samples import applied, cib_of

NODES = ("n1", "n2", "n3")


def cluster_of(text, *, on="n1", offline=()):
    """Return the view of a cluster with this YAML. All resources run on the node `on`, if that is not None."""
    cib = applied(text, cib_of("<nodes>" + "".join(f'<node id="{n}" uname="{n}"/>' for n in NODES) + "</nodes>"))
    cib.set("have-quorum", "1")
    for node in (each for each in NODES if each not in offline):
        state = {"id": node, "uname": node, "in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
        lrm = etree.SubElement(etree.SubElement(cib.find("status"), "node_state", state), "lrm", id=node)
        history = etree.SubElement(lrm, "lrm_resources")
        for primitive in cib.iterfind("configuration//primitive") if node == on else ():
            etree.SubElement(etree.SubElement(history, "lrm_resource", primitive.attrib), "lrm_rsc_op", {
                "id": f"{primitive.get('id')}_last_0", "operation": "start", "call-id": "1", "rc-code": "0",
                "op-status": "0", "interval": "0", "transition-key": "1:1:0:x", "transition-magic": "0:0;1:1:0:x",
            })  # fmt: skip
    return view_of(etree.tostring(cib), int(time.time()))


def after(*predecessors, app="agent: 'ocf:acme:app'"):
    """Return the YAML of a group that ends with the resource app."""
    members = [f"p{number}: {{{each}}}" for number, each in enumerate(predecessors)]
    return f"resources: {{g: {{group: [{', '.join([*members, f'app: {{{app}}}'])}]}}}}\n"


MOUNT = "agent: 'ocf:heartbeat:Filesystem', params: {device: /dev/sdb, directory: /srv/data/}"
ADDRESS = "agent: IPaddr2, params: {ip: 192.0.2.9}"
VOLUMES = "agent: 'ocf:heartbeat:LVM-activate', params: {vgname: vg}"
