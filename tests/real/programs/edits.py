# SPDX-License-Identifier: GPL-2.0-or-later
"""Applies random edits of a YAML file to a running cluster. The agents' calls must equal each plan.

    python -m tests.real.programs.edits [--count 200] [--seed 1]

The agents take time, and know their service by a parameter, so that a probe under a new name finds the old name's
service. After each edit, the program checks that:

* each resource was started and stopped as planned, on the planned nodes and in the planned order;
* no service was started while it ran elsewhere or was being stopped, unless it is cloned;
* a member of a group started only while the members before it ran;
* exactly the enabled services run.
"""

from __future__ import annotations

import argparse
import copy
import itertools
import json
import random
import shutil
import sys
from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from ha.client.plan.model import configured_name, load
from tests.real.support import cluster

AGENTS = ("alpha", "beta")
MAX_SERVICES = 7


class Call(NamedTuple):
    """A line of the agents' log."""

    moment: str
    operation: str
    resource: str
    node: str
    service: str
    agent: str


@dataclass
class Member:
    name: str
    service: str
    agent: str = AGENTS[0]
    flavour: int = 0

    def definition(self):
        return {"agent": f"ocf:test:{self.agent}", "params": {"service": self.service, "flavour": self.flavour}}


@dataclass
class Top:
    """A primitive, or a group if it has a name. Either may be cloned."""

    members: list[Member]
    group: str = ""
    is_cloned: bool = False
    after: Top | None = field(default=None, compare=False, repr=False)

    @property
    def name(self):
        return self.group or self.members[0].name

    @property
    def id(self):
        return f"{self.name}-clone" if self.is_cloned else self.name


def install_agents(c):
    for node, name in itertools.product(c.layout.nodes, AGENTS):
        target = c.layout.root(node).path(f"/usr/lib/ocf/resource.d/test/{name}")
        shutil.copy(cluster.AGENT.with_name("shared_service"), target)
    (c.folder / "calls").touch()


def calls(c):
    return [Call(*line.split()) for line in (c.folder / "calls").read_text().splitlines()]


def services(c):
    """Return (service, node) for each service that really runs."""
    return {tuple(path.name.split("-")[1:]) for path in c.folder.glob("service-*")}


class Model:
    """A configuration and its random edits. An edit that is impossible at the moment changes nothing."""

    def __init__(self, chance):
        self.chance = chance
        self.numbers = itertools.count(1)
        self.stickiness = 1
        self.tops = [Top([self._member() for _ in range(3)], self._name("g")), Top([self._member()])]

    def document(self):
        resources, constraints = {}, []
        for top in self.tops:
            members = {each.name: each.definition() for each in top.members}
            resources[top.name] = {"group": members} if top.group else members[top.name]
            if top.is_cloned:
                resources[top.name]["clone"] = True
            if any(top.after is each for each in self.tops):
                constraints.append({"order": {"first": top.after.id, "then": top.id}})
        defaults = {"resource": {"resource-stickiness": self.stickiness}}
        return {"defaults": defaults, "resources": resources, "constraints": constraints}

    def edit(self):
        """Make one to three edits, and return their names."""
        kinds = (self.rename, self.rename, self.swap_names, self.change_agent, self.join_group, self.leave_group,
                 self.toggle_clone, self.add, self.delete, self.replace, self.change_parameter, self.reorder,
                 self.rename_group, self.order, self.toggle_stickiness)  # fmt: skip
        before, done = self.document(), []
        while self.document() == before:
            done = [self.chance.choice(kinds) for _ in range(self.chance.choice((1, 1, 1, 2, 3)))]
            for kind in done:
                kind()
                self.tops = [top for top in self.tops if top.members]
        return [kind.__name__ for kind in done]

    def members(self):
        return [member for top in self.tops for member in top.members]

    def _name(self, prefix):
        return f"{prefix}{next(self.numbers)}"

    def _member(self):
        return Member(self._name("r"), self._name("s"))

    def _any(self):
        return self.chance.choice(self.members())

    def _take(self):
        member = self._any()
        for top in self.tops:
            top.members = [each for each in top.members if each is not member]
        return member

    def _put(self, member):
        top = self.chance.choice(self.tops)
        top.group = top.group or self._name("g")
        top.members.insert(self.chance.randint(0, len(top.members)), member)

    def rename(self):
        self._any().name = self._name("r")

    def swap_names(self):
        one, other = self._any(), self._any()
        one.name, other.name = other.name, one.name

    def change_agent(self):
        member = self._any()
        member.agent = AGENTS[1 - AGENTS.index(member.agent)]

    def change_parameter(self):
        self._any().flavour = next(self.numbers)

    def join_group(self):
        self._put(self._take())

    def leave_group(self):
        self.tops.append(Top([self._take()]))

    def toggle_clone(self):
        top = self.chance.choice(self.tops)
        top.is_cloned = not top.is_cloned

    def add(self):
        if len(self.members()) < MAX_SERVICES:
            self.chance.choice((self._put, lambda member: self.tops.append(Top([member]))))(self._member())

    def delete(self):
        if len(self.members()) > 3:
            self._take()

    def replace(self):
        self._take()
        self.tops.append(Top([self._member()]))

    def reorder(self):
        self.chance.shuffle(self.chance.choice(self.tops).members)

    def rename_group(self):
        self.chance.choice(self.tops).group = self._name("g")

    def order(self):
        at = self.chance.randrange(len(self.tops))
        self.tops[at].after = self.chance.choice([None, *self.tops[:at]])

    def toggle_stickiness(self):
        self.stickiness = 1 - self.stickiness


def check_calls(plan, seen, old, new):
    """The calls must be the planned ones. Those of one resource, service or group must be in the planned order."""
    steps = [step for step in plan.steps if step.operation in ("start", "stop") and step.resource.startswith("r")]
    planned = [(step.operation, configured_name(step.resource), step.node) for step in steps]
    made = [(call.operation, call.resource, call.node) for call in seen if call.moment == "begin"]
    assert Counter(made) == Counter(planned), f"planned {planned}, made {made}"
    for node in {node for _, _, node in planned}:
        for top in new.tops:
            names = {each.name for each in top.members}
            ordered = [[each for each in side if each[0] == "start" and each[1] in names and each[2] == node]
                       for side in (planned, made)]  # fmt: skip
            assert ordered[0] == ordered[1], f"the order of starts in {top.name}: planned {planned}, made {made}"
        for name in {name for _, name, _ in planned}:
            ordered = [[each for each in side if each[1:] == (name, node)] for side in (planned, made)]
            assert ordered[0] == ordered[1], f"the order for {name}: planned {planned}, made {made}"
    if plan.preparation is not None:
        count = sum(step.write == 1 for step in steps)
        assert Counter(made[:count]) == Counter(planned[:count]), f"the first write: planned {planned}, made {made}"
    for top in old.tops:
        held = [each.name for each in top.members if plan.preparation and each.name in plan.preparation.resources]
        for node in {node for _, _, node in made}:
            stops = [name for operation, name, place in made if (operation, place) == ("stop", node) and name in held]
            stops = list(dict.fromkeys(stops))
            assert stops == [name for name in reversed(held) if name in stops], f"stops of {top.name}: {made}"


def check_services(seen, running, old, new):
    """Replay the calls on the services that were `running`. None may run twice, or start before its predecessors."""
    cloned = {each.service for model in (old, new) for top in model.tops if top.is_cloned for each in top.members}
    needs = {
        each.service: [other.service for other in top.members[:at]]
        for top in new.tops
        for at, each in enumerate(top.members)
    }
    running = set(running)
    for call in seen:
        place = (call.service, call.node)
        if (call.moment, call.operation) == ("begin", "start"):
            assert place not in running, f"started while it runs or stops: {call}"
            assert call.service in cloned or call.service not in dict(running), f"runs twice: {call}"
            assert all((each, call.node) in running for each in needs[call.service]), f"started too early: {call}"
            running.add(place)
        elif (call.moment, call.operation) == ("end", "stop"):
            running.discard(place)


def apply_and_check(c, old, new, node):
    """Apply the model `new`, and return its plan."""
    file, saved = c.folder / "cluster.yaml", c.folder / "plan.json"
    file.write_text(json.dumps(new.document()))
    c.await_replication()
    made = c.run(node, "ha", "plan", "--file", str(file), "--save", str(saved), check=False)
    assert made.returncode == 0, made.stderr
    plan, running, known = load(saved), services(c), len(calls(c))
    applied = c.run(node, "ha", "apply", "--yes", str(new.chance.choice((file, saved))), check=False)
    assert applied.returncode == 0, applied.stdout + applied.stderr
    seen = calls(c)[known:]
    check_calls(plan, seen, old, new)
    check_services(seen, running, old, new)
    wanted = {each.service: len(c.layout.nodes) if top.is_cloned else 1 for top in new.tops for each in top.members}
    assert Counter(service for service, _ in services(c)) == wanted
    return plan


def run(c, count, seed, tell):
    """Apply `count` edits, and return figures. An AssertionError has a note with the edit."""
    install_agents(c)
    model, figures = Model(random.Random(seed)), Counter()
    apply_and_check(c, model, model, c.layout.nodes[0])
    for number in range(1, count + 1):
        old = copy.deepcopy(model, {id(model.numbers): None})
        kinds = model.edit()
        try:
            plan = apply_and_check(c, old, model, model.chance.choice(c.layout.nodes))
        except AssertionError as error:
            error.add_note(f"edit {number} of seed {seed}, {kinds}:\n{old.document()}\n{model.document()}")
            raise
        figures.update(edits=1, prepared=plan.preparation is not None)
        tell(f"{number} of {count}: {', '.join(kinds)}")
    figures["calls"] = len(calls(c)) // 2
    return figures


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=200)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    with cluster.running(2, "vm") as c:
        figures = run(c, options.count, options.seed, lambda text: print(text, file=sys.stderr, flush=True))
    print(
        f"{figures['edits']} edits, {figures['prepared']} in two writes; {figures['calls']} starts and stops as planned"
    )
    return 0


if __name__ == "__main__":
    sys.exit(main())
