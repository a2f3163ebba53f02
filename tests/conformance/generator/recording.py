# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs a reference crm_simulate on random CIBs and stores its output as a folder of cases."""

from __future__ import annotations

import argparse
import collections
import json
import os
import random
import shlex
import shutil
import subprocess
import sys
import tarfile
import tempfile
import xml.etree.ElementTree as ET
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from tests.conformance.generator.draft import FEATURES, NOW
from tests.conformance.generator.random_cib import make_random

PARTS = ("xml", "exp", "dot", "scores", "summary")


def call_oracle(cmd: list[str], args: list[str], cwd: str, timeout: float, merge: bool) -> tuple[int, str, str]:
    env = dict(os.environ, LC_ALL="C", TZ="UTC", CIB_shadow_dir=cwd)
    try:
        p = subprocess.run(
            cmd + args,
            cwd=cwd,
            env=env,
            timeout=timeout,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            check=False,
            text=True,
            stderr=subprocess.STDOUT if merge else subprocess.PIPE,
        )
    except subprocess.TimeoutExpired:
        return -1, "", "timeout"
    return p.returncode, p.stdout, p.stderr or ""


def pull_back(root: ET.Element, rng: random.Random) -> None:
    """Replace the wall-clock times of one simulated transition by one time before NOW."""
    when = str(NOW - rng.choice([30, 600, 5000]))
    for el in root.iter():
        for k, v in el.attrib.items():
            if len(v) == 10 and v.isdigit() and int(v) > NOW:
                el.set(k, when)
    root.set("execution-date", str(NOW))
    for k in ("cib-last-written", "update-origin", "update-client", "update-user"):
        root.attrib.pop(k, None)


def events(root: ET.Element, rng: random.Random) -> list[str]:
    """Options of crm_simulate for random events that suit this CIB."""
    nodes, ops, rscs = [], [], []
    for state in root.iter("node_state"):
        uname = state.get("uname")
        if uname and state.get("remote_node") != "true":
            nodes.append(uname)
        for rsc in state.iter("lrm_resource"):
            rscs.append((rsc.get("id"), uname))
            ops += [
                (rsc.get("id"), op.get("interval"), uname)
                for op in rsc.iter("lrm_rsc_op")
                if op.get("operation") == "monitor" and op.get("interval") != "0"
            ]
    chosen: list[str] = []
    if nodes and rng.random() < 0.35:
        chosen += [rng.choice(["-d", "-f", "-u"]), rng.choice(nodes)]
    if ops and rng.random() < 0.5:
        rsc, ms, node = rng.choice(ops)
        chosen += ["-i", f"{rsc}_monitor_{ms}@{node}={rng.choice([1, 7])}"]
    if rscs and rng.random() < 0.3:
        rsc, node = rng.choice(rscs)
        chosen += ["-F", f"{rsc}_{rng.choice(['start', 'start', 'stop', 'promote'])}_0@{node}=1"]
    tickets = sorted({t.get("ticket", "") for t in root.iter("rsc_ticket")})
    if tickets and rng.random() < 0.3:
        chosen += [rng.choice(["-g", "-r", "-b", "-e"]), rng.choice(tickets)]
    if rng.random() < 0.06:
        chosen += ["-q", rng.choice(["true", "false"])]
    return chosen


def evolve(cmd: list[str], text: str, steps: int, seed: int, timeout: float) -> tuple[str, int]:
    """Advance the CIB with the simulator and injected events. Return the number of steps."""
    rng = random.Random(f"evolve:{seed}")
    done = 0
    with tempfile.TemporaryDirectory(prefix="evolve-") as cwd:
        for _ in range(steps):
            chosen = events(ET.fromstring(text), rng)
            src, dst = Path(cwd, "in.xml"), Path(cwd, "out.xml")
            src.write_text(text, encoding="utf-8")
            dst.unlink(missing_ok=True)
            rc, _, _ = call_oracle(cmd, ["-x", str(src), "-S", "-Q", "-O", str(dst), *chosen], cwd, timeout, True)
            if rc != 0 or not dst.is_file():
                break
            root = ET.parse(dst).getroot()
            pull_back(root, rng)
            text = ET.tostring(root, encoding="unicode") + "\n"
            done += 1
    return text, done


def disturb(root: ET.Element, rng: random.Random) -> None:
    """Change one thing in a CIB that may be stable, so that there is work to do."""
    tops = [
        e for e in root.findall("./configuration/resources/*") if e.tag != "template" and e.get("class") != "stonith"
    ]
    cluster = [n for n in root.findall("./configuration/nodes/node") if n.get("type") != "remote"]
    states = [
        s for s in root.findall("./status/node_state") if s.get("remote_node") != "true" and s.get("crmd") != "offline"
    ]
    history = [
        o
        for o in root.iter("lrm_rsc_op")
        if o.get("operation") == "monitor" and o.get("interval") != "0" and o.get("rc-code") in ("0", "8")
    ]
    params = [
        nv
        for nv in root.findall("./configuration/resources//primitive/instance_attributes/nvpair")
        if nv.get("name") in ("state", "config")
    ]

    def add(parent: ET.Element, tag: str, name: str, value: str) -> None:
        old = parent.find(f"./{tag}/nvpair[@name='{name}']")
        if old is not None:
            old.set("value", value)
            return
        holder = parent.find(f"./{tag}")
        if holder is None:
            holder = ET.Element(tag, {"id": f"changed-{tag}"})
            parent.insert(0, holder)
        ET.SubElement(holder, "nvpair", {"id": f"changed-{name}", "name": name, "value": value})

    kind = rng.choice(
        ["standby", "stop", "params", "params", "ban", "remove", "node", "node", "failure", "failure", "failure"]
    )
    if kind == "standby" and cluster:
        add(rng.choice(cluster), "instance_attributes", "standby", rng.choice(["on", "on", "off"]))
    elif kind == "stop" and tops:
        add(rng.choice(tops), "meta_attributes", "target-role", "Stopped")
    elif kind == "params" and params:
        nv = rng.choice(params)
        nv.set("value", nv.get("value", "") + ".new")
    elif kind == "ban" and tops and states:
        ET.SubElement(
            root.find("./configuration/constraints"),
            "rsc_location",
            {
                "id": "changed-ban",
                "rsc": rng.choice(tops).get("id", ""),
                "score": "-INFINITY",
                "node": rng.choice(states).get("uname", ""),
            },
        )
    elif kind == "remove" and [t for t in tops if t.tag == "primitive"]:
        gone = rng.choice([t for t in tops if t.tag == "primitive"])
        root.find("./configuration/resources").remove(gone)
        constraints = root.find("./configuration/constraints")
        for c in list(constraints):
            if gone.get("id") in {v for e in c.iter() for v in e.attrib.values()}:
                constraints.remove(c)
    elif kind == "node" and states:
        rng.choice(states).attrib.update(
            {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": rng.choice(["member", "member", "down"])}
        )
    elif history:
        add_failure(root, rng.choice(history), rng)


def features_of(root: ET.Element) -> list[str]:
    """Return the features that a CIB actually has, regardless of those requested."""

    option, metas, node_attr, have = (partial(query, root) for query in (_option, _metas, _node_attr, _have))

    con = "./configuration/constraints/"
    states = [s for s in root.findall("./status/node_state") if s.get("remote_node") != "true"]
    known = {e.get("id") for e in root.iter("primitive")}
    for b in root.iter("bundle"):
        known.add(b.get("id"))
    names = {nv.get("value") for nv in root.iter("nvpair") if nv.get("name") == "remote-node"}
    history = {e.get("id", "").split(":")[0] for e in root.iter("lrm_resource") if not e.get("container")}
    ops = list(root.iter("lrm_rsc_op"))
    found = {
        "groups": have(".//resources//group"),
        "clones": any(
            not any(nv.get("name") == "promotable" for nv in c.findall("./meta_attributes/nvpair"))
            for c in root.iter("clone")
        ),
        "promotable": metas("promotable", "true") or have(".//bundle/*[@promoted-max]"),
        "locations": have(con + "rsc_location"),
        "rules": have(con + "rsc_location/rule"),
        "colocations": have(con + "rsc_colocation[@rsc]"),
        "orders": have(con + "rsc_order[@first]"),
        "sets": have(con + "*/resource_set"),
        "tickets": have(con + "rsc_ticket"),
        "utilization": option("placement-strategy") not in ("", "default"),
        "fencing": option("stonith-enabled", "fencing-enabled") == "true",
        "failures": any(o.get("id", "").endswith("_last_failure_0") for o in ops)
        or any(nv.get("name", "").startswith("fail-count") for nv in root.iter("nvpair")),
        "maintenance": metas("is-managed", "false")
        or node_attr("maintenance", "true")
        or option("maintenance-mode") == "true",
        "standby": node_attr("standby", "on", "true")
        or any(nv.get("name") == "shutdown" for nv in root.findall("./status//nvpair")),
        "offline": any(s.get("crmd") == "offline" for s in states)
        or len(states) < len([n for n in root.findall("./configuration/nodes/node") if n.get("type") != "remote"]),
        "pending": any(o.get("op-status") == "-1" for o in ops) or any(s.get("join") == "pending" for s in states),
        "migration": metas("allow-migrate", "true"),
        "templates": have(".//resources//primitive[@template]"),
        "remote": have(".//resources//primitive[@type='remote']"),
        "orphans": any(
            h not in known and h not in names and not any(h.startswith(f"{b.get('id')}-") for b in root.iter("bundle"))
            for h in history
        ),
        "defaults": have("./configuration/rsc_defaults//nvpair") or have("./configuration/op_defaults//nvpair"),
        "bundles": have(".//resources/bundle"),
        "guests": metas("remote-node"),
        "extras": any(
            option(name)
            for name in ("node-health-strategy", "shutdown-lock", "priority-fencing-delay", "have-watchdog")
        )
        or metas("critical")
        or metas("allow-unhealthy-nodes")
        or metas("multiple-active", "stop_unexpected")
        or have(con + "rsc_colocation[@influence]")
        or have(".//op[@on-fail='demote']")
        or have(".//rsc_expression"),
    }
    return [f for f in FEATURES if found[f]]


def record_one(args: argparse.Namespace, cmd: list[str], seed: int) -> tuple[dict | None, str]:
    """Record one seed: the case, or None and why the reference refused it."""
    rng = random.Random(f"size:{seed}")
    nodes = rng.randint(args.min_nodes, args.nodes)
    # Small cases are the easiest to analyse, so the number of resources is biased low.
    rscs = args.min_resources + int((args.resources - args.min_resources + 1) * rng.random() ** 1.6)
    words = ("2.1", "3.1") if args.vocabulary == "both" else (args.vocabulary,)
    text = make_random(seed, nodes, rscs, args.features, rng.choice(words))
    text, steps = evolve(cmd, text, rng.randint(0, args.evolve), seed, args.timeout)
    if steps and rng.random() < 0.8:
        root = ET.fromstring(text)
        disturb(root, rng)
        text = ET.tostring(root, encoding="unicode") + "\n"
    name = f"random-{seed:06d}"
    out = args.out
    xml = (out / "xml" / f"{name}.xml").resolve()
    xml.write_text(text, encoding="utf-8")
    with tempfile.TemporaryDirectory(prefix="record-") as cwd:
        rc1, summary, _ = call_oracle(cmd, ["-x", str(xml), "-S"], cwd, args.timeout, True)
        dot, exp = Path(cwd, "o.dot"), Path(cwd, "o.exp")
        rc2, scores, err = call_oracle(
            cmd, ["-x", str(xml), "-D", str(dot), "-G", str(exp), "-sSQ"], cwd, args.timeout, False
        )
        if rc1 or rc2 or err.strip() or not exp.is_file() or not dot.is_file():
            if not args.keep_refused:
                xml.unlink()
            if "An invalid transition" in summary or "Transition failed" in summary:
                return None, "transition never completes"
            if "fatal assertion" in summary + err:
                return None, "failed assertion"
            if rc1 < 0 or rc2 < 0:
                return None, "timeout" if -1 in (rc1, rc2) and "timeout" in err else "crash"
            if rc1 or rc2:
                return None, f"exit status {rc1 or rc2}"
            return None, "message on standard error" if err.strip() else "no graph"
        (out / "summary" / f"{name}.summary").write_text(summary, encoding="utf-8")
        (out / "scores" / f"{name}.scores").write_text(scores, encoding="utf-8")
        (out / "dot" / f"{name}.dot").write_text(dot.read_text("utf-8"), encoding="utf-8")
        (out / "exp" / f"{name}.exp").write_text(exp.read_text("utf-8"), encoding="utf-8")
    return {
        "name": name,
        "description": f"{nodes} nodes, {rscs} resources, {steps} steps",
        "group": f"steps-{steps}",
        "args": [],
        "features": features_of(ET.fromstring(text)),
    }, ""


def pack(out: Path) -> None:
    """Pack the data folders into a reproducible cases.tar.xz, and remove them."""
    with tarfile.open(out / "cases.tar.xz", "w:xz", preset=9) as tar:
        for part in PARTS:
            for path in sorted((out / part).iterdir()):
                info = tarfile.TarInfo(f"{part}/{path.name}")
                info.size, info.mode = path.stat().st_size, 0o644
                with path.open("rb") as f:
                    tar.addfile(info, f)
            shutil.rmtree(out / part)


def record(args: argparse.Namespace) -> int:
    cmd = shlex.split(args.simulate)
    out = args.out
    for part in PARTS:
        (out / part).mkdir(parents=True, exist_ok=True)
    seeds = range(args.seed, args.seed + args.count)
    cases, refused = [], collections.Counter()
    with ThreadPoolExecutor(args.jobs) as pool:
        for seed, (case, why) in zip(seeds, pool.map(lambda n: record_one(args, cmd, n), seeds), strict=False):
            if case:
                cases.append(case)
                continue
            refused[why] += 1
            print(f"random-{seed:06d}: {why}", file=sys.stderr)
    coverage = collections.Counter(f for c in cases for f in c["features"])
    index = {
        "origin": f"tests.conformance.generator, seeds {seeds.start} to {seeds.stop - 1}",
        "refused": dict(sorted(refused.items())),
        "coverage": {f: coverage[f] for f in FEATURES},
        "cases": cases,
    }
    (out / "cases.json").write_text(
        json.dumps(index, indent=None if args.pack else 1).replace('{"name"', '\n{"name"') + "\n", encoding="utf-8"
    )
    if args.pack:
        pack(out)
    print(f"{len(cases)} cases recorded, {refused.total()} refused by the reference")
    for why, n in refused.most_common():
        print(f"  {n:4d} {why}")
    print("cases with each feature: " + ", ".join(f"{f} {coverage[f]}" for f in FEATURES))
    return 0


def add_failure(root: ET.Element, op: ET.Element, rng: random.Random) -> None:
    key = op.get("transition-key", "")
    rsc = op.get("operation_key", "").rsplit("_", 2)[0]
    parent = next(r for r in root.iter("lrm_resource") if op in list(r))
    for old in parent.findall(f"./lrm_rsc_op[@id='{rsc}_last_failure_0']"):
        parent.remove(old)
    rc = rng.choice(["1", "7", "7"])
    ET.SubElement(
        parent,
        "lrm_rsc_op",
        {
            **op.attrib,
            "id": f"{rsc}_last_failure_0",
            "rc-code": rc,
            "op-status": "0",
            "transition-magic": f"0:{rc};{key}",
            "call-id": str(int(op.get("call-id", "0")) + 100),
            "last-rc-change": str(NOW - 20),
        },
    )


def _option(root: ET.Element, *names: str) -> str:
    pairs = root.findall("./configuration/crm_config//nvpair")
    return next((nv.get("value", "") for nv in pairs if nv.get("name") in names), "")


def _metas(root: ET.Element, name: str, *values: str) -> bool:
    pairs = root.findall("./configuration/resources//meta_attributes/nvpair")
    return any(nv.get("name") == name and (not values or nv.get("value") in values) for nv in pairs)


def _node_attr(root: ET.Element, name: str, *values: str) -> bool:
    pairs = root.findall("./configuration/nodes//nvpair")
    return any(nv.get("name") == name and nv.get("value") in values for nv in pairs)


def _have(root: ET.Element, path: str) -> bool:
    return root.find(path) is not None
