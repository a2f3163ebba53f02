# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes regular CIBs of a given size, for benchmarks."""

from __future__ import annotations

from typing import TextIO

from tests.conformance.generator.draft import FEATURE_SET, MONITOR_MS, NOW, SCHEMA


def write_scale(out: TextIO, nodes: int, prims: int, scenario: str, chain: int, shape: str, vocabulary: str) -> None:
    """nodes x primitives; chains of resources tied by colocation and order.

    Resource i belongs to chain i // chain, which prefers one node.  With
    shape=chains each resource is colocated with (INFINITY) and started after
    its predecessor; shape=groups makes each chain a group; shape=flat leaves
    the location preferences only.
    """
    w = out.write
    fence = "stonith" if vocabulary == "2.1" else "fencing"
    names = [f"node{i + 1:03d}" for i in range(nodes)]
    rscs = [f"rsc{i + 1:05d}" for i in range(prims)]
    quorum = 1
    w(
        f'<cib crm_feature_set="{FEATURE_SET}" validate-with="{SCHEMA}" epoch="1" num_updates="1" '
        f'admin_epoch="0" dc-uuid="1" have-quorum="{quorum}" execution-date="{NOW}">\n'
        '<configuration><crm_config><cluster_property_set id="opts">\n'
        f'<nvpair id="o1" name="{fence}-enabled" value="true"/>\n'
        '<nvpair id="o2" name="no-quorum-policy" value="stop"/>\n'
        "</cluster_property_set></crm_config>\n<nodes>\n"
    )
    for i, name in enumerate(names):
        w(f'<node id="{i + 1}" uname="{name}"/>\n')
    w('</nodes>\n<resources>\n<primitive id="fencer" class="stonith" type="fence_xvm"/>\n')
    for i, rsc in enumerate(rscs):
        if shape == "groups" and i % chain == 0:
            w(f'<group id="grp{i // chain:05d}">\n')
        w(
            f'<primitive id="{rsc}" class="ocf" provider="pacemaker" type="Dummy"><operations>'
            f'<op id="{rsc}-m" name="monitor" interval="10s"/></operations></primitive>\n'
        )
        if shape == "groups" and (i % chain == chain - 1 or i == prims - 1):
            w("</group>\n")
    w("</resources>\n<constraints>\n")
    for c in range((prims + chain - 1) // chain):
        head = f"grp{c:05d}" if shape == "groups" else rscs[c * chain]
        w(f'<rsc_location id="l{c}" rsc="{head}" node="{names[c % nodes]}" score="100"/>\n')
    if shape == "chains":
        for i in range(prims):
            if i % chain:
                w(
                    f'<rsc_colocation id="c{i}" rsc="{rscs[i]}" with-rsc="{rscs[i - 1]}" '
                    f'score="INFINITY"/>\n'
                    f'<rsc_order id="s{i}" first="{rscs[i - 1]}" then="{rscs[i]}"/>\n'
                )
    w(
        "</constraints>\n"
        '<rsc_defaults><meta_attributes id="rd"><nvpair id="rd1" name="resource-stickiness" '
        'value="1"/></meta_attributes></rsc_defaults>\n</configuration>\n<status>\n'
    )
    write_node_states(out, names, rscs, scenario, chain)
    w("</status>\n</cib>\n")


def write_node_states(out: TextIO, names: list[str], rscs: list[str], scenario: str, chain: int) -> None:
    w, nodes = out.write, len(names)
    for n, name in enumerate(names):
        down = scenario == "node-down" and n == nodes - 1
        ccm, crmd, join = ("false", "offline", "down") if down else ("true", "online", "member")
        w(
            f'<node_state id="{n + 1}" uname="{name}" in_ccm="{ccm}" crmd="{crmd}" join="{join}" '
            f'expected="member" crm-debug-origin="generated"><lrm id="{n + 1}"><lrm_resources>\n'
        )
        if scenario != "stopped":
            call = 10
            where = {"fencer": 0}
            for rsc in ["fencer", *rscs]:
                home = where[rsc] if rsc in where else (int(rsc[3:]) - 1) // chain % nodes
                kind = (
                    'class="stonith" type="fence_xvm"'
                    if rsc == "fencer"
                    else 'class="ocf" provider="pacemaker" type="Dummy"'
                )
                w(f'<lrm_resource id="{rsc}" {kind}>')
                if home == n:
                    ops = [("start", 0, 0, 0)]
                    if rsc != "fencer":
                        ops.append(("monitor", MONITOR_MS, 0, 0))
                else:
                    ops = [("monitor", 0, 7, 7)]
                for task, ms, rc, expect in ops:
                    call += 1
                    key = f"{call}:0:{expect}:00000000-0000-4000-8000-000000000001"
                    w(
                        f'<lrm_rsc_op id="{rsc}_{task}_{ms}" operation_key="{rsc}_{task}_{ms}" '
                        f'operation="{task}" crm_feature_set="{FEATURE_SET}" transition-key="{key}" '
                        f'transition-magic="0:{rc};{key}" call-id="{call}" rc-code="{rc}" '
                        f'op-status="0" interval="{ms}" last-rc-change="{NOW - 3600}" '
                        'exec-time="10" queue-time="0"/>'
                    )
                w("</lrm_resource>\n")
        w("</lrm_resources></lrm></node_state>\n")
