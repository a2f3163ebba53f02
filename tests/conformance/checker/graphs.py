# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares two transition graphs, ignoring the numbering and order of their actions and synapses."""

from __future__ import annotations

import dataclasses
import xml.etree.ElementTree as ET
from collections import Counter, defaultdict

# Left out of the canonical graph because they vary with the version or the
# invocation rather than with the decision taken.
GRAPH_ATTRS_IGNORED = {"transition_id", "batch-limit"}
ACTION_ATTRS_IGNORED = {"crm_feature_set"}


class GraphError(Exception):
    pass


def _attrs(elem: ET.Element, drop: set[str]) -> tuple:
    return tuple(sorted((k, v) for k, v in elem.attrib.items() if k not in drop))


def _content(elem: ET.Element) -> tuple:
    """Order-free value of an element below an action."""
    text = (elem.text or "").strip()
    return (elem.tag, _attrs(elem, ACTION_ATTRS_IGNORED), text, tuple(sorted(_content(c) for c in elem)))


def describe(tag: str, attrs: tuple) -> str:
    a = dict(attrs)
    key = a.get("internal_operation_key") or a.get("operation_key") or a.get("operation", "?")
    where = f" on {a['on_node']}" if "on_node" in a else ""
    return f"{key}{where} [{tag}]"


@dataclasses.dataclass
class Action:
    tag: str
    attrs: tuple  # all XML attributes but id
    children: tuple  # primitive, attributes, downed, maintenance...

    @property
    def identity(self) -> tuple:
        """What L2 compares: the operation, its node and its resource."""
        return (
            self.tag,
            self.attrs,
            tuple(c for c in self.children if c[0] not in ("attributes", "downed", "maintenance")),
        )

    @property
    def label(self) -> str:
        return describe(self.tag, self.attrs)


@dataclasses.dataclass
class Synapse:
    attrs: tuple  # priority and anything else but id
    actions: list[Action]
    triggers: list[tuple]  # (source synapse index or None, (tag, attrs))

    @property
    def value(self) -> tuple:
        return (self.attrs, tuple(sorted((a.tag, a.attrs, a.children) for a in self.actions)))

    @property
    def label(self) -> str:
        return " + ".join(a.label for a in self.actions) or "(empty synapse)"


class Graph:
    """A transition graph without its numbering."""

    def __init__(self, text: str):
        try:
            root = ET.fromstring(text)
        except ET.ParseError as exc:
            raise GraphError(f"graph is not XML: {exc}") from exc
        if root.tag != "transition_graph":
            raise GraphError(f"root element is {root.tag}, not transition_graph")
        self.attrs = _attrs(root, GRAPH_ATTRS_IGNORED)
        self.synapses: list[Synapse] = []
        owner: dict[str, int] = {}
        pending: list[list[ET.Element]] = []
        for elem in root:
            if elem.tag != "synapse":
                raise GraphError(f"unexpected element {elem.tag}")
            actions = []
            triggers = []
            for part in elem:
                if part.tag == "action_set":
                    for act in part:
                        ident = act.get("id")
                        if ident is None:
                            raise GraphError("action without id")
                        if ident in owner:
                            raise GraphError(f"action id {ident} is defined twice")
                        owner[ident] = len(self.synapses)
                        actions.append(Action(act.tag, _attrs(act, {"id"}), tuple(sorted(_content(c) for c in act))))
                elif part.tag == "inputs":
                    for trig in part:
                        if trig.tag != "trigger":
                            raise GraphError(f"unexpected element {trig.tag} in inputs")
                        triggers.extend(trig)
                else:
                    raise GraphError(f"unexpected element {part.tag} in synapse")
            self.synapses.append(Synapse(_attrs(elem, {"id"}), actions, []))
            pending.append(triggers)
        for syn, triggers in zip(self.synapses, pending, strict=False):
            for ref in triggers:
                syn.triggers.append((owner.get(ref.get("id", "")), (ref.tag, _attrs(ref, {"id"}))))

    def identities(self) -> Counter:
        return Counter(a.identity for s in self.synapses for a in s.actions)


class _Union:
    """Colour refinement over the disjoint union of two graphs."""

    def __init__(self, a: Graph, b: Graph):
        self.n = len(a.synapses)
        nodes = a.synapses + b.synapses
        self.values = [s.value for s in nodes]
        self.ins: list[list[tuple]] = [[] for _ in nodes]
        self.outs: list[list[tuple]] = [[] for _ in nodes]
        for i, syn in enumerate(nodes):
            base = 0 if i < self.n else self.n
            for src, ref in syn.triggers:
                if src is None:
                    self.ins[i].append((ref, None))
                else:
                    self.ins[i].append((ref, base + src))
                    self.outs[base + src].append((ref, i))

    def start(self) -> list[int]:
        table: dict = {}
        return [table.setdefault(v, len(table)) for v in self.values]

    def refine(self, colour: list[int]) -> list[int]:
        count = len(set(colour))
        refs: dict = {}
        while True:
            table: dict = {}
            new = []
            for i, c in enumerate(colour):
                sig = (
                    c,
                    tuple(
                        sorted((refs.setdefault(r, len(refs)), -1 if s is None else colour[s]) for r, s in self.ins[i])
                    ),
                    tuple(sorted((refs.setdefault(r, len(refs)), colour[d]) for r, d in self.outs[i])),
                )
                new.append(table.setdefault(sig, len(table)))
            if len(table) == count:
                return new
            count, colour = len(table), new

    def classes(self, colour: list[int]) -> dict[int, tuple[list[int], list[int]]]:
        out: dict[int, tuple[list[int], list[int]]] = defaultdict(lambda: ([], []))
        for i, c in enumerate(colour):
            out[c][i >= self.n].append(i)
        return out


def isomorphism(a: Graph, b: Graph, budget: int = 2000) -> list[tuple[int, int]] | None:
    """Pairing of synapses that makes both graphs the same, or None.

    Exact: refinement by content and neighbourhood, then, where several
    synapses stay indistinguishable, individualisation with backtracking.
    """
    if len(a.synapses) != len(b.synapses):
        return None
    union = _Union(a, b)
    left = [budget]

    def solve(colour: list[int]) -> list[int] | None:
        left[0] -= 1
        if left[0] < 0:
            raise GraphError("graph comparison gave up: too many look-alike actions")
        colour = union.refine(colour)
        classes = union.classes(colour)
        if any(len(x) != len(y) for x, y in classes.values()):
            return None
        multi = [c for c, (x, _) in classes.items() if len(x) > 1]
        if not multi:
            return colour
        pick = min(multi, key=lambda c: len(classes[c][0]))
        mark = max(colour) + 1
        first = classes[pick][0][0]
        for other in classes[pick][1]:
            trial = list(colour)
            trial[first] = trial[other] = mark
            found = solve(trial)
            if found is not None:
                return found
        return None

    colour = solve(union.start())
    if colour is None:
        return None
    return [(x[0], y[0] - union.n) for x, y in union.classes(colour).values()]


def graph_report(want: Graph, got: Graph) -> list[str]:
    """Readable account of how two graphs differ, best effort at pairing."""
    out: list[str] = []
    for k, v in sorted(set(want.attrs) - set(got.attrs)):
        out.append(f"- graph attribute {k}={v!r}")
    for k, v in sorted(set(got.attrs) - set(want.attrs)):
        out.append(f"+ graph attribute {k}={v!r}")
    missing = want.identities() - got.identities()
    extra = got.identities() - want.identities()
    for ident, n in sorted(missing.items()):
        out.append(f"- action {describe(ident[0], ident[1])}" + (f" x{n}" if n > 1 else ""))
    for ident, n in sorted(extra.items()):
        out.append(f"+ action {describe(ident[0], ident[1])}" + (f" x{n}" if n > 1 else ""))
    byid: dict[tuple, tuple[list[Synapse], list[Synapse]]] = defaultdict(lambda: ([], []))
    for which, graph in enumerate((want, got)):
        for syn in graph.synapses:
            byid[tuple(sorted(a.identity for a in syn.actions))][which].append(syn)
    for _, (ws, gs) in sorted(byid.items()):
        if not ws or not gs:
            continue

        # look-alikes: drop pairs that agree fully before reporting
        def inputs(syn: Synapse) -> tuple:
            return tuple(sorted(ref for _, ref in syn.triggers))

        gs = list(gs)
        rest = []
        for w in ws:
            same = next((g for g in gs if g.value == w.value and inputs(g) == inputs(w)), None)
            if same is None:
                rest.append(w)
            else:
                gs.remove(same)
        for w, g in zip(rest, gs, strict=False):
            lines = []
            for k, v in sorted(set(w.attrs) - set(g.attrs)):
                lines.append(f"    - synapse {k}={v!r}")
            for k, v in sorted(set(g.attrs) - set(w.attrs)):
                lines.append(f"    + synapse {k}={v!r}")
            lines += _content_diff(w, g)
            wi = Counter(ref for _, ref in w.triggers)
            gi = Counter(ref for _, ref in g.triggers)
            lines += [f"    - after {describe(*r)}" for r in sorted((wi - gi).elements())]
            lines += [f"    + after {describe(*r)}" for r in sorted((gi - wi).elements())]
            if lines:
                out.append(f"~ {w.label}")
                out += lines
    if not out:
        out.append("~ same actions, attributes and input lists, but the inputs lead to different look-alike actions")
    return out


def _content_diff(w: Synapse, g: Synapse) -> list[str]:
    def flat(children: tuple, prefix: str = "") -> Counter:
        acc: Counter = Counter()
        for tag, attrs, text, sub in children:
            here = f"{prefix}{tag}"
            if not attrs and not sub:
                acc[f"<{here}/>"] += 1
            for k, v in attrs:
                acc[f"{here} {k}={v!r}"] += 1
            if text:
                acc[f"{here} text {text!r}"] += 1
            acc.update(flat(sub, here + "/"))
        return acc

    wc: Counter = Counter()
    gc: Counter = Counter()
    for a in w.actions:
        wc.update(flat(a.children))
    for a in g.actions:
        gc.update(flat(a.children))
    return [f"    - {x}" for x in sorted((wc - gc).elements())] + [f"    + {x}" for x in sorted((gc - wc).elements())]
