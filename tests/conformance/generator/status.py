# SPDX-License-Identifier: GPL-2.0-or-later
"""Adds a random status section to a draft CIB."""

from __future__ import annotations

import xml.etree.ElementTree as ET

from tests.conformance.generator.draft import INFINITY, NOW, Draft, op_attrs


def next_call_id(cib: Draft) -> int:
    cib.calls += 1
    return cib.calls


def add_status(cib: Draft) -> None:
    status = ET.SubElement(cib.root, "status")
    up, state, lrm, transient = add_node_states(cib, status)
    if not up:
        return
    fresh_cluster = cib.chance(0.12)  # nothing was ever started
    hosts = list(up)
    if cib.remotes and not fresh_cluster:
        add_remote_nodes(cib, status, hosts, up, state, lrm, transient)
    for bundle in cib.bundles:
        if not fresh_cluster and cib.chance(0.7):
            add_bundle_history(cib, status, bundle, hosts, state, lrm, transient)
    for pid, facts in cib.prims.items():
        if fresh_cluster:
            break
        if "host_only" in facts:
            continue
        places = hosts if "fencer" in facts else up
        if facts["clone"] and not facts.get("unique"):
            active = [n for n in places if cib.chance(0.75)]
        elif cib.chance(0.75):
            active = [cib.r.choice(places)]
            if cib.chance(0.02) and len(places) > 1 and "fencer" not in facts:
                active = cib.r.sample(places, 2)
        else:
            active = []
        promoted = cib.r.choice(active) if facts["promotable"] and active and cib.chance(0.7) else None
        for node in places:
            if node not in active and cib.chance(0.08):
                continue  # not probed there yet
            add_history(cib, lrm[node], pid, facts, node, node in active, node == promoted, transient[node])
            if facts["promotable"] and node in active and cib.chance(0.8):
                transient[node][f"master-{pid}"] = str(cib.r.choice([5, 10, 100]))
    if cib.has("orphans", 0.4):
        where = cib.r.choice(hosts)
        add_history(
            cib,
            lrm[where],
            "gone",
            {"promotable": False, "monitors": [(10000, None)], "clone": False, "managed": True},
            where,
            True,
            False,
            {},
        )
    for name, pairs in transient.items():
        if pairs:
            holder = ET.SubElement(state[name], "transient_attributes", {"id": state[name].get("id")})
            cib.nvset(holder, "instance_attributes", pairs)
    if cib.tickets:
        el = ET.SubElement(status, "tickets")
        for t in cib.tickets:
            if cib.chance(0.8):
                at = {"id": t, "granted": cib.r.choice(["true", "true", "false"])}
                if cib.chance(0.3):
                    at["standby"] = "true"
                if cib.chance(0.5):
                    at["last-granted"] = str(NOW - 7200)
                ET.SubElement(el, "ticket_state", at)
        if not len(el):
            status.remove(el)


def add_remote_state(cib: Draft, status: ET.Element, name: str, state: dict, lrm: dict, transient: dict) -> None:
    el = ET.SubElement(
        status,
        "node_state",
        {"remote_node": "true", "id": name, "uname": name, "in_ccm": "true", "crm-debug-origin": "generated"},
    )
    holder = ET.SubElement(el, "lrm", {"id": name})
    lrm[name] = ET.SubElement(holder, "lrm_resources")
    state[name], transient[name] = el, {}


def add_remote_nodes(
    cib: Draft, status: ET.Element, hosts: list[str], up: list[str], state: dict, lrm: dict, transient: dict
) -> None:
    """History of remote connections and of virtual machines, and the nodes' own state."""
    for name, (connection, vm) in cib.remotes.items():
        host = cib.r.choice(hosts) if cib.chance(0.8) else None
        for node in hosts:
            if node != host and cib.chance(0.08):
                continue
            if vm:
                add_history(cib, lrm[node], vm, cib.prims[vm], node, node == host, False, transient[node])
                if node == host:
                    add_history(
                        cib,
                        lrm[node],
                        connection,
                        {
                            "promotable": False,
                            "monitors": [(30000, None)],
                            "container": vm,
                            "agent": ("ocf", "pacemaker", "remote"),
                        },
                        node,
                        True,
                        False,
                        transient[node],
                    )
            else:
                add_history(
                    cib, lrm[node], connection, cib.prims[connection], node, node == host, False, transient[node]
                )
        if host and cib.chance(0.9):
            add_remote_state(cib, status, name, state, lrm, transient)
            up.append(name)


def add_bundle_history(
    cib: Draft, status: ET.Element, b: dict, hosts: list[str], state: dict, lrm: dict, transient: dict
) -> None:
    """Containers, addresses, connections and what runs inside."""
    slots = [n for n in hosts for _ in range(b["per_host"])]
    cib.r.shuffle(slots)
    promoted = b["promotable"] and cib.chance(0.7)
    for i in range(b["replicas"]):
        host = slots.pop() if slots and cib.chance(0.85) else None
        remote = f"{b['id']}-{i}"
        container = f"{b['id']}-{b['technology']}-{i}"
        parts = [(container, (60000, "heartbeat", b["technology"], None))]
        if b["ip"]:
            parts.insert(0, (f"{b['id']}-ip-192.0.2.{b['ip'] + i}", (60000, "heartbeat", "IPaddr2", None)))
        if b["inner"]:
            parts.append((remote, (30000, "pacemaker", "remote", container)))
        for rid, (ms, provider, kind, holder) in parts:
            for node in hosts:
                if node != host and (holder or cib.chance(0.1)):
                    continue
                facts = {"promotable": False, "monitors": [(ms, None)], "agent": ("ocf", provider, kind)}
                if holder:
                    facts["container"] = holder
                add_history(cib, lrm[node], rid, facts, node, node == host, False, transient[node])
        if b["inner"] and host:
            add_remote_state(cib, status, remote, state, lrm, transient)
            facts = dict(b["facts"], unique=False)
            active = cib.chance(0.9)
            name = f"{b['inner']}:{i}" if b["per_host"] > 1 else b["inner"]
            add_history(cib, lrm[remote], name, facts, remote, active, promoted and active, transient[remote])
            if b["promotable"] and active:
                transient[remote][f"master-{b['inner']}"] = str(cib.r.choice([5, 10]))
                promoted = False


def add_history(
    cib: Draft,
    lrm: ET.Element | None,
    pid: str,
    facts: dict,
    node: str,
    active: bool,
    promoted: bool,
    transient: dict[str, str],
) -> None:
    assert lrm is not None
    if "fencer" in facts:
        desc = {"class": "stonith", "type": "fence_xvm"}
    elif "agent" in facts:
        desc = dict(zip(("class", "provider", "type"), facts["agent"], strict=False))
    else:
        desc = {"class": "ocf", "provider": "pacemaker", "type": "Stateful" if facts["promotable"] else "Dummy"}
    if "container" in facts:
        desc["container"] = facts["container"]
    name = f"{pid}:0" if facts.get("unique") else pid
    el = ET.SubElement(lrm, "lrm_resource", {"id": name, **desc})

    def op(task: str, interval: int, rc: int, **kw) -> None:
        ET.SubElement(el, "lrm_rsc_op", op_attrs(name, task, interval, rc, next_call_id(cib), node, **kw))

    def count_failure(task: str, ms: int) -> None:
        transient[f"fail-count-{pid}#{task}_{ms}"] = cib.r.choice(["1", "2", INFINITY])
        transient[f"last-failure-{pid}#{task}_{ms}"] = str(NOW - cib.r.choice([30, 600, 100000]))

    probe_rc = 7
    if not active:
        if cib.has("failures", 0.04):
            op("start", 0, 1, name=f"{name}_last_failure_0")
            op("stop", 0, 0, name=f"{name}_last_0")
            count_failure("start", 0)
        elif cib.has("pending", 0.03):
            op("start", 0, 193, status=-1, name=f"{name}_last_0")
        elif cib.has("failures", 0.02):
            op("monitor", 0, 5, expect=7, name=f"{name}_last_failure_0")
        else:
            op("monitor", 0, probe_rc, expect=7)
        return
    op("start", 0, 0, name=f"{name}_last_0")
    if promoted:
        op("promote", 0, 0)
    for ms, role in facts["monitors"]:
        if (role == "Promoted" and not promoted) or (role == "Unpromoted" and promoted):
            continue
        good = 8 if promoted else 0
        if cib.has("failures", 0.07):
            rc = cib.r.choice([1, 7, 7])
            op(
                "monitor",
                ms,
                rc,
                expect=good,
                name=f"{name}_last_failure_0",
                when=NOW - cib.r.choice([30, 600, 100000]),
            )
            count_failure("monitor", ms)
        elif cib.chance(0.95):
            op("monitor", ms, good, expect=good)
    if cib.has("failures", 0.01) and el[-1].get("id") != f"{name}_last_failure_0":
        op("stop", 0, 1, name=f"{name}_last_failure_0")
        count_failure("stop", 0)


def add_node_states(cib: Draft, status: ET.Element) -> tuple[list[str], dict, dict, dict]:
    """Return the nodes that have a history, and by node: its node_state, lrm_resources and transient attributes."""
    up: list[str] = []
    state: dict[str, ET.Element] = {}
    lrm: dict[str, ET.Element | None] = {}
    transient: dict[str, dict[str, str]] = {}
    for i, name in enumerate(cib.node_names):
        kind = "online"
        if i and cib.has("offline", 0.18):
            kind = cib.r.choice(["offline", "unclean"])
        elif i and cib.has("pending", 0.06):
            kind = "pending"
        if kind == "offline" and cib.chance(0.3):
            continue  # never seen: no node_state at all
        values = {
            "online": ("true", "online", "member", "member"),
            "offline": ("false", "offline", "down", "down"),
            "unclean": ("false", "offline", "down", "member"),
            "pending": ("true", "online", "pending", "member"),
        }[kind]
        el = ET.SubElement(
            status,
            "node_state",
            {
                "id": str(i + 1),
                "uname": name,
                "in_ccm": values[0],
                "crmd": values[1],
                "join": values[2],
                "expected": values[3],
                "crm-debug-origin": "generated",
            },
        )
        state[name], transient[name] = el, {}
        if kind == "online" and i and cib.has("standby", 0.06):
            transient[name]["shutdown"] = str(NOW - 60)
        if kind in ("online", "unclean") and not (kind == "online" and i and cib.chance(0.05)):
            holder = ET.SubElement(el, "lrm", {"id": str(i + 1)})
            lrm[name] = ET.SubElement(holder, "lrm_resources")
            up.append(name)
    return up, state, lrm, transient
