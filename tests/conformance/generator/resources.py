# SPDX-License-Identifier: GPL-2.0-or-later
"""Adds random resources to a draft CIB."""

from __future__ import annotations

import xml.etree.ElementTree as ET

from tests.conformance.generator.draft import Draft


def add_primitive(
    cib: Draft,
    parent: ET.Element,
    pid: str,
    *,
    promotable: bool = False,
    template: str | None = None,
    in_clone: bool = False,
) -> None:
    if template:
        el = ET.SubElement(parent, "primitive", {"id": pid, "template": template})
    else:
        el = ET.SubElement(
            parent,
            "primitive",
            {"id": pid, "class": "ocf", "provider": "pacemaker", "type": "Stateful" if promotable else "Dummy"},
        )
    meta = primitive_meta(cib, in_clone)
    cib.nvset(el, "meta_attributes", meta)
    if cib.chance(0.5):
        cib.nvset(el, "instance_attributes", {"state": f"/run/{pid}.state"})
    if "utilization" in cib.features and cib.chance(0.7):
        cib.nvset(el, "utilization", {"cpu": str(cib.r.randint(1, 3)), "memory": str(cib.r.choice([64, 256, 512]))})
    monitors: list[tuple[int, str | None]] = []
    if not template:
        ops = ET.SubElement(el, "operations")
        if cib.chance(0.8):
            op = {"id": f"{pid}-mon", "name": "monitor", "interval": "10s"}
            if cib.chance(0.3):
                op["timeout"] = cib.r.choice(["20s", "40"])
            if cib.chance(0.25):
                op["on-fail"] = cib.r.choice(
                    ["ignore", "block", "restart", "stop", "standby"] + (["fence"] if "fencing" in cib.features else [])
                )
            if promotable:
                op["role"] = "Unpromoted"
            ET.SubElement(ops, "op", op)
            monitors.append((10000, "Unpromoted" if promotable else None))
            if promotable:
                ET.SubElement(
                    ops, "op", {"id": f"{pid}-monp", "name": "monitor", "interval": "11s", "role": "Promoted"}
                )
                if cib.has("extras", 0.4):
                    ops[-1].set("on-fail", "demote")
                monitors.append((11000, "Promoted"))
        if cib.chance(0.3):
            ET.SubElement(ops, "op", {"id": f"{pid}-start", "name": "start", "interval": "0s", "timeout": "30s"})
            if cib.has("extras", 0.3):
                ops[-1].set("on-fail", cib.r.choice(["block", "ignore", "stop", "standby"]))
        if cib.chance(0.2):
            ET.SubElement(ops, "op", {"id": f"{pid}-stop", "name": "stop", "interval": "0s", "timeout": "100s"})
        if not len(ops):
            el.remove(ops)
    cib.prims[pid] = {
        "promotable": promotable,
        "monitors": monitors,
        "clone": False,
        "managed": meta.get("is-managed") != "false",
    }


def add_resources(cib: Draft, count: int) -> None:
    made = 0
    template = None
    if cib.has("templates", 0.5):
        template = "tmpl"
        t = ET.SubElement(
            cib.res_el, "template", {"id": template, "class": "ocf", "provider": "pacemaker", "type": "Dummy"}
        )
        ops = ET.SubElement(t, "operations")
        ET.SubElement(ops, "op", {"id": "tmpl-mon", "name": "monitor", "interval": "10s"})
    add_fencer_and_remotes(cib)
    n = 0
    while made < count:
        n += 1
        kinds = ["primitive"] * 5
        if "groups" in cib.features:
            kinds += ["group"] * 2
        if "clones" in cib.features:
            kinds += ["clone"] * 2
            if "groups" in cib.features:
                kinds.append("clone-group")
        if "promotable" in cib.features:
            kinds += ["promotable"] * 2
        if "bundles" in cib.features and len(cib.bundles) < 3:
            kinds += ["bundle"] * (2 if cib.bundles else 5)
        kind = cib.r.choice(kinds)
        if kind == "bundle":
            made += add_bundle(cib, f"bnd{n}")
            cib.tops.append((kind, f"bnd{n}"))
            continue
        if kind == "primitive":
            pid = f"rsc{n}"
            add_primitive(cib, cib.res_el, pid, template=template if template and cib.chance(0.4) else None)
            cib.tops.append((kind, pid))
            made += 1
            continue
        if kind == "group":
            gid = f"grp{n}"
            el = ET.SubElement(cib.res_el, "group", {"id": gid})
            size = min(cib.r.randint(2, 4), max(2, count - made))
            for k in range(size):
                add_primitive(cib, el, f"{gid}-m{k + 1}")
            cib.tops.append((kind, gid))
            made += size
            continue
        made += add_clone(cib, kind, n)


def add_guest(cib: Draft, k: int) -> None:
    """A virtual machine that is a cluster node too."""
    vm, node = f"vm{k}", f"guest{k}"
    el = ET.SubElement(
        cib.res_el, "primitive", {"id": vm, "class": "ocf", "provider": "heartbeat", "type": "VirtualDomain"}
    )
    meta = {"remote-node": node}
    if cib.chance(0.3):
        meta["remote-addr"] = f"192.0.2.{k}"
    if cib.chance(0.3):
        meta["remote-connect-timeout"] = "60s"
    if cib.has("migration", 0.5):
        meta["allow-migrate"] = "true"
    cib.nvset(el, "meta_attributes", meta)
    cib.nvset(el, "instance_attributes", {"config": f"/etc/vm/{vm}.xml"})
    ops = ET.SubElement(el, "operations")
    ET.SubElement(ops, "op", {"id": f"{vm}-mon", "name": "monitor", "interval": "10s"})
    cib.prims[vm] = {
        "promotable": False,
        "monitors": [(10000, None)],
        "clone": False,
        "managed": True,
        "host_only": True,
        "agent": ("ocf", "heartbeat", "VirtualDomain"),
    }
    cib.remotes[node] = (node, vm)
    cib.tops.append(("primitive", vm))


def add_bundle(cib: Draft, bid: str) -> int:
    """A bundle; returns how many resources it counts for."""
    el = ET.SubElement(cib.res_el, "bundle", {"id": bid})
    meta: dict[str, str] = {}
    if cib.chance(0.1):
        meta["target-role"] = "Stopped"
    if cib.chance(0.15):
        meta["priority"] = cib.r.choice(["5", "50"])
    if cib.has("maintenance", 0.08):
        meta["is-managed"] = "false"
    if cib.chance(0.3):
        meta["notify"] = "true"
    if cib.chance(0.3):
        meta["interleave"] = "true"
    cib.nvset(el, "meta_attributes", meta)
    promotable = cib.has("promotable", 0.4)
    inner = cib.chance(0.75)
    replicas = cib.r.randint(1, min(3, len(cib.node_names) + 1))
    technology = cib.r.choice(["docker", "podman"])
    run = {"image": "registry.example/app:1", "replicas": str(replicas)}
    per_host = 1
    network: dict[str, str] = {}
    base = 130 + 10 * len(cib.bundles)
    if cib.chance(0.6):
        network["ip-range-start"] = f"192.0.2.{base + 1}"
        if cib.chance(0.4):
            network["host-netmask"] = "24"
        if cib.chance(0.3):
            network["host-interface"] = "eth0"
        if replicas > 1 and cib.chance(0.3):
            per_host = 2
            run["replicas-per-host"] = "2"
    elif inner or cib.chance(0.3):
        network["control-port"] = str(3121 + len(cib.bundles))
        run["network"] = "host"
    if promotable and inner:
        run["promoted-max"] = "1"
    if inner and cib.chance(0.4):
        run["run-command"] = "/usr/sbin/pacemaker-remoted"
    if cib.chance(0.3):
        run["options"] = "--log-driver=journald"
    ET.SubElement(el, technology, run)
    if network:
        net = ET.SubElement(el, "network", network)
        if "ip-range-start" in network and cib.chance(0.5):
            ET.SubElement(net, "port-mapping", {"id": f"{bid}-port", "port": "80"})
    add_storage(cib, el, bid)
    pid = None
    if inner:
        pid = f"{bid}-p"
        add_primitive(cib, el, pid, promotable=promotable, in_clone=True)
        inside = cib.prims.pop(pid)
        inside.update(clone=True, unique=per_host > 1)
    cib.bundles.append(
        {
            "id": bid,
            "technology": technology,
            "replicas": replicas,
            "per_host": per_host,
            "inner": pid,
            "facts": inside if inner else None,
            "ip": base + 1 if "ip-range-start" in network else None,
            "promotable": promotable,
        }
    )
    return 1 + inner


def primitive_meta(cib: Draft, in_clone: bool) -> dict[str, str]:
    meta: dict[str, str] = {}
    if cib.chance(0.2):
        meta["priority"] = str(cib.r.choice([1, 5, 10, 100]))
    if cib.chance(0.25):
        meta["resource-stickiness"] = cib.r.choice(["1", "50", "1000"])
    if cib.chance(0.08):
        meta["target-role"] = cib.r.choice(["Stopped", "Started"])
    if cib.has("maintenance", 0.06):
        meta["is-managed"] = "false"
    if cib.has("failures", 0.4):
        meta["migration-threshold"] = str(cib.r.randint(1, 4))
    if cib.has("failures", 0.25):
        meta["failure-timeout"] = cib.r.choice(["60s", "1h", "24h"])
    if cib.has("migration", 0.35) and not in_clone:
        meta["allow-migrate"] = "true"
    if cib.chance(0.05):
        meta["multiple-active"] = cib.r.choice(["block", "stop_only", "stop_start"])
    if cib.has("fencing", 0.1):
        meta["requires"] = cib.r.choice(["quorum", "nothing"])
    if cib.has("extras", 0.15):
        meta["critical"] = "false"
    if cib.has("extras", 0.08):
        meta["allow-unhealthy-nodes"] = "true"
    if cib.has("extras", 0.04):
        meta["multiple-active"] = "stop_unexpected"
    return meta


def add_fencer_and_remotes(cib: Draft) -> None:
    if "fencing" in cib.features:
        el = ET.SubElement(cib.res_el, "primitive", {"id": "fencer", "class": "stonith", "type": "fence_xvm"})
        ops = ET.SubElement(el, "operations")
        ET.SubElement(ops, "op", {"id": "fencer-mon", "name": "monitor", "interval": "60s"})
        cib.prims["fencer"] = {
            "promotable": False,
            "monitors": [(60000, None)],
            "clone": False,
            "managed": True,
            "fencer": True,
        }
        cib.tops.append(("primitive", "fencer"))
    if cib.has("remote", 0.4):
        rid = "remote1"
        el = ET.SubElement(
            cib.res_el, "primitive", {"id": rid, "class": "ocf", "provider": "pacemaker", "type": "remote"}
        )
        ops = ET.SubElement(el, "operations")
        ET.SubElement(ops, "op", {"id": "remote1-mon", "name": "monitor", "interval": "20s"})
        cib.prims[rid] = {
            "promotable": False,
            "monitors": [(20000, None)],
            "clone": False,
            "managed": True,
            "host_only": True,
            "agent": ("ocf", "pacemaker", "remote"),
        }
        cib.remotes[rid] = (rid, "")
    if "guests" in cib.features:
        for k in range(1 if cib.chance(0.7) else 2):
            add_guest(cib, k + 1)


def add_clone(cib: Draft, kind: str, n: int) -> int:
    """Add a clone, and return how many resources it counts for."""
    cid = f"cln{n}"
    el = ET.SubElement(cib.res_el, "clone", {"id": cid})
    meta: dict[str, str] = {}
    if cib.chance(0.5):
        meta["interleave"] = "true"
    if cib.chance(0.2):
        meta["ordered"] = "true"
    if cib.chance(0.3):
        meta["clone-max"] = str(cib.r.randint(1, len(cib.node_names) + 1))
    unique = kind == "clone" and cib.chance(0.15)
    if unique:
        meta["globally-unique"] = "true"
        meta["clone-node-max"] = str(cib.r.randint(1, 3))
    if cib.chance(0.25):
        meta["notify"] = "true"
    if cib.chance(0.08):
        meta["clone-min"] = "1"
    if kind == "promotable":
        meta["promotable"] = "true"
        if cib.chance(0.2):
            meta["promoted-max"] = "2"
    cib.nvset(el, "meta_attributes", meta)
    before = set(cib.prims)
    if kind == "clone-group":
        g = ET.SubElement(el, "group", {"id": f"{cid}-g"})
        for k in range(2):
            add_primitive(cib, g, f"{cid}-m{k + 1}", in_clone=True)
    else:
        add_primitive(cib, el, f"{cid}-p", promotable=kind == "promotable", in_clone=True)
    for pid in set(cib.prims) - before:
        cib.prims[pid].update(clone=True, unique=unique)
    cib.tops.append((kind, cid))
    return 2 if kind == "clone-group" else 1


def add_storage(cib: Draft, el: ET.Element, bid: str) -> None:
    if cib.chance(0.5):
        store = ET.SubElement(el, "storage")
        ET.SubElement(
            store,
            "storage-mapping",
            {"id": f"{bid}-s1", "source-dir": f"/srv/{bid}", "target-dir": "/srv/app", "options": "rw"},
        )
        if cib.chance(0.5):
            ET.SubElement(
                store,
                "storage-mapping",
                {"id": f"{bid}-s2", "source-dir-root": f"/var/local/{bid}", "target-dir": "/var/local/app"},
            )
