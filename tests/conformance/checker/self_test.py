# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the checker: it must accept renumbered output and reject each kind of altered output."""

from __future__ import annotations

import copy
import random
import xml.etree.ElementTree as ET
from collections import Counter
from collections.abc import Callable

from tests.conformance.checker.case_set import Case, CaseSet
from tests.conformance.checker.graphs import ACTION_ATTRS_IGNORED
from tests.conformance.checker.reports import MARK
from tests.conformance.checker.verdicts import ASPECTS, LEVELS, Output, judge


def renumbered(text: str, rng: random.Random) -> str:
    """Same graph with other ids, other synapse, trigger and attribute order."""
    root = ET.fromstring(text)
    ids = [a.get("id") for a in root.iter() if a.get("id") and a.get("operation")]
    fresh = [str(n) for n in rng.sample(range(1000, 1000 + 10 * len(ids) + 10), len(ids))]
    table = dict(zip(ids, fresh, strict=False))
    for elem in root.iter():
        if elem.get("operation") and elem.get("id") in table:
            elem.set("id", table[elem.get("id")])
        items = list(elem.attrib.items())
        rng.shuffle(items)
        elem.attrib.clear()
        elem.attrib.update(items)
    for inputs in root.iter("inputs"):
        kids = list(inputs)
        rng.shuffle(kids)
        inputs[:] = kids
    kids = list(root)
    rng.shuffle(kids)
    root[:] = kids
    for n, syn in enumerate(root):
        syn.set("id", str(n))
    return ET.tostring(root, encoding="unicode")


def mutations(text: str, rng: random.Random):
    """(name, level that must fail, mutated graph text)."""

    def fresh() -> ET.Element:
        return ET.fromstring(text)

    def dump(root: ET.Element) -> str:
        return ET.tostring(root, encoding="unicode")

    root = fresh()
    if len(root):
        root.remove(rng.choice(list(root)))
        yield "drop a synapse", "L2", dump(root)
        root = fresh()
        extra = copy.deepcopy(rng.choice(list(root)))
        for act in extra.find("action_set"):
            act.set("id", "999999")
        root.append(extra)
        yield "add a look-alike synapse", "L2", dump(root)
        root = fresh()
        act = rng.choice([a for s in root for a in s.find("action_set")])
        act.set("on_node", "elsewhere")
        yield "move an action", "L2", dump(root)
        root = fresh()
        act = rng.choice([a for s in root for a in s.find("action_set")])
        act.set("operation_key", act.get("operation_key", "") + "x")
        yield "rename an action", "L2", dump(root)
        root = fresh()
        syn = rng.choice(list(root))
        syn.set("priority", str(int(syn.get("priority", "0")) + 7))
        yield "change a priority", "L3", dump(root)
    root = fresh()
    attrs = [e for e in root.iter("attributes") if e.attrib]
    if attrs:
        elem = rng.choice(attrs)
        key = rng.choice([k for k in elem.attrib if k not in ACTION_ATTRS_IGNORED] or ["new"])
        elem.set(key, elem.get(key, "") + "0")
        yield "change an action attribute", "L3", dump(root)
    root = fresh()
    trig = [(i, t) for i in root.iter("inputs") for t in i]
    if trig:
        parent, victim = rng.choice(trig)
        parent.remove(victim)
        yield "drop an ordering", "L3", dump(root)
        root = fresh()
        trig = [(i, t) for i in root.iter("inputs") for t in i]
        parent, victim = rng.choice(trig)
        refs = {t[0].get("id") for t in parent}
        own = {t[0].get("id") for i in root.iter("inputs") for t in i}
        other = sorted(own - refs)
        if other:
            wanted = rng.choice(other)
            model = next(t for i in root.iter("inputs") for t in i if t[0].get("id") == wanted)
            parent.append(copy.deepcopy(model))
            yield "add an ordering", "L3", dump(root)
    root = fresh()
    root.set("cluster-delay", "61s")
    yield "change cluster-delay", "L3", dump(root)


def self_test(cases: CaseSet, chosen: list[Case], seed: int) -> int:
    aspects = set(ASPECTS)
    bad = 0
    tally: Counter = Counter()

    def expect(case: Case, what: str, out: Output, failing: tuple[str, ...], passing: tuple[str, ...]) -> None:
        nonlocal bad
        v = judge(case, cases, out, aspects)
        tally[what] += 1
        for n in failing:
            if v.levels[n] is not False:
                bad += 1
                print(f"SELF-TEST {case.name}: {what}: {n} should fail, is {MARK[v.levels[n]]}")
        for n in passing:
            if v.levels[n] is not True:
                bad += 1
                print(f"SELF-TEST {case.name}: {what}: {n} should pass, is {MARK[v.levels[n]]}")
                print("\n".join("    " + x for x in v.notes[:20]))

    for case in chosen:
        check_case(cases, case, seed, expect)
    for what, n in tally.most_common():
        print(f"  {n:5d} x {what}")
    print(f"self-test: {sum(tally.values())} checks on {len(chosen)} cases, {bad} wrong")
    return 1 if bad else 0


def check_case(cases: CaseSet, case: Case, seed: int, expect: Callable[..., None]) -> None:
    rng = random.Random(f"{seed}:{case.name}")

    def good() -> Output:
        return Output(
            summary=cases.expected(case, "summary"),
            graph=cases.expected(case, "exp"),
            dot=cases.expected(case, "dot"),
            scores=cases.expected(case, "scores"),
            stderr=cases.expected(case, "stderr"),
        )

    expect(case, "recorded output", good(), (), LEVELS)
    out = good()
    out.graph = renumbered(out.graph, rng)
    expect(case, "renumbered and shuffled graph", out, (), ("L1", "L2", "L3", "L4"))
    for what, level, text in mutations(good().graph, rng):
        out = good()
        out.graph = renumbered(text, rng)
        expect(
            case,
            what,
            out,
            ("L2", "L3") if level == "L2" else ("L3",),
            ("L1", "L4") if level == "L2" else ("L1", "L2", "L4"),
        )
    out = good()
    out.graph = ""
    expect(case, "no graph", out, ("L2", "L3", "exact"), ("L1", "L4"))
    out = good()
    out.graph = out.graph[:-20]
    expect(case, "truncated graph", out, ("L2", "L3", "exact"), ("L1", "L4"))
    lines = good().summary.splitlines()
    at = [i for i, x in enumerate(lines) if x.startswith("Revised Cluster Status")]
    if at and len(lines) > at[0] + 2:
        i = rng.choice([k for k in range(at[0] + 1, len(lines)) if lines[k].strip()])
        out = good()
        out.summary = "\n".join([*lines[:i], lines[i] + " elsewhere", *lines[i + 1 :]])
        expect(case, "other placement in the summary", out, ("L1", "exact"), ("L2", "L3"))
    out = good()
    out.summary = ""
    expect(case, "no summary", out, ("L1", "exact"), ("L2", "L3"))
    lines = good().scores.splitlines()
    full = [i for i, x in enumerate(lines) if x.strip()]
    if full:
        i = rng.choice(full)
        out = good()
        out.scores = "\n".join([*lines[:i], lines[i] + "1", *lines[i + 1 :]])
        expect(case, "other score", out, ("scores", "L4", "exact"), ("L1", "L3", "dot"))
    lines = good().dot.splitlines()
    if len(lines) > 2:
        i = rng.randrange(1, len(lines) - 1)
        out = good()
        out.dot = "\n".join(lines[:i] + lines[i + 1 :])
        expect(case, "missing dot line", out, ("dot", "L4", "exact"), ("L3", "scores"))
    out = good()
    out.trouble.append("exit status 1")
    expect(case, "failed run", out, ("ran", "exact"), ())
