# SPDX-License-Identifier: GPL-2.0-or-later
"""The operators of both chaos programs: commands and slow agents during faults, and the checks after each round.

After a round, every active resource must be monitored, and every start and stop must have had a cause
(`ha.sim.causes`). Both checks use the agents' own records, and never the cluster's status.
"""

from __future__ import annotations

import fcntl
import random
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from subprocess import CompletedProcess
from typing import Protocol

from lxml import etree

from ha.sim.causes import Causes
from ha.sim.configuration import to_xml
from tests.real.support.waiting import wait_for

AGENT = Path(__file__).parents[1] / "support" / "agents" / "watched"
"""Each node needs it as ocf:chaos:watched."""
AGENT_PATH = "/usr/lib/ocf/resource.d/chaos/watched"
MONITOR_TIMEOUT_S = 10
"""Monitors have an interval of 1 s, but the last slow call may still be running."""


class Site(Protocol):
    """A cluster on which operators work."""

    nodes: Sequence[str]
    folder: Path
    """A folder that all nodes share."""
    folder_on_nodes: str
    parameters: str
    """The resources' further parameters as NAME=VALUE words. `agent` is the path of the agent that does the work."""

    def spawn(self, node: str, command: list[str]) -> None:
        """Start a command in the background. Nothing happens if the node is down."""

    def run(self, line: str) -> CompletedProcess[str]:
        """Run a shell command on some node."""

    def running(self, resource: str) -> list[str]:
        """Return the nodes on which the resource's process runs."""

    def actions(self) -> list[tuple[str, str, str]]:
        """Return the node, resource and action of every start and stop so far that has changed something."""


class Operators:
    def __init__(self, site: Site, resources: Sequence[str], chance: random.Random) -> None:
        assert len(resources) >= 3, "a group and a resource that is ordered after it need three resources"
        self._site, self._resources, self._chance = site, resources, chance
        self._reverts: set[str] = set()
        """The commands that end this round's maintenance, because the script that should do that can be killed."""
        for name in ("monitored", "slow"):
            (site.folder / name).mkdir()
        for name in ("commands.lock", "commands.log"):
            (site.folder / name).touch()
        self._configure()
        self._judged = len(site.actions())
        self.causes = self._new_causes()

    def _configure(self) -> None:
        site, (first, second, third, *_) = self._site, self._resources
        settings = f"params folder={site.folder_on_nodes} {site.parameters} op monitor interval=1s timeout=20s"
        lines = [f"primitive {name} ocf:chaos:watched {settings}" for name in self._resources]
        lines += [f"group pair {first} {second}", f"order after pair {third}", "rsc_defaults resource-stickiness=100"]
        (site.folder / "resources.xml").write_text(to_xml(lines, {}))
        self._run(f"cibadmin --modify --allow-create --xml-file {site.folder_on_nodes}/resources.xml")
        wait_for(lambda: all(self._places().values()), "every resource starts", 120)
        self._run("crm_resource --wait")

    def _run(self, line: str) -> str:
        done = self._site.run(line)
        assert done.returncode == 0, f"{line}: exit code {done.returncode}: {done.stderr}"
        return done.stdout

    def _places(self) -> dict[str, list[str]]:
        return {name: self._site.running(name) for name in self._resources}

    def _new_causes(self) -> Causes:
        return Causes(etree.fromstring(self._run("cibadmin --query").encode()), self._places())

    # Commands --------------------------------------------------------------------------------------------------------

    def work(self) -> str:
        """Begin one random command, and return its description."""
        commands = (
            self.clean_up, self.refresh, self.refresh, self.maintain, self.maintain, self.change_parameter,
            self.report_failure, self.slow_down, self.slow_down,
        )  # fmt: skip
        return self._chance.choice(commands)()

    def _begin(self, kind: str, line: str) -> str:
        """Run a command in the background, because it may have to wait for quorum, or be killed with its node."""
        node, folder = self._chance.choice(self._site.nodes), self._site.folder_on_nodes
        script = f"({line}) >/dev/null 2>&1; echo {kind} $? >>{folder}/commands.log"
        self._site.spawn(node, ["flock", "--shared", f"{folder}/commands.lock", "sh", "-c", script])
        return f"{node}$ {line}"

    def _selection(self) -> str:
        chance = self._chance
        resource = chance.choice(("", f" -r {chance.choice(self._resources[:3])}", f" -r {self._resource()}"))
        return resource + chance.choice(("", "", f" -N {chance.choice(self._site.nodes)}"))

    def _resource(self) -> str:
        return self._chance.choice(self._resources)

    def clean_up(self) -> str:
        return self._begin("cleanup", f"crm_resource --cleanup{self._selection()}")

    def refresh(self) -> str:
        return self._begin("refresh", f"crm_resource --refresh{self._selection()}")

    def maintain(self) -> str:
        """Maintain the cluster, a node or a resource, and refresh just when the monitors begin again."""
        switch = self._chance.choice((
            "crm_attribute -n maintenance-mode -v",
            f"crm_attribute -N {self._chance.choice(self._site.nodes)} -n maintenance -v",
            f"crm_resource -r {self._resource()} --meta -p maintenance -v",
        ))  # fmt: skip
        self._reverts.add(f"{switch} false")
        pause = f"sleep {self._chance.uniform(0.1, 2):.1f}"
        line = f"{switch} true && {pause} && {switch} false && crm_resource --refresh{self._selection()}"
        return self._begin("maintenance", line)

    def change_parameter(self) -> str:
        name = self._resource()
        self.causes.add_restart(name)
        return self._begin("change", f"crm_resource -r {name} -p revision -v {self._chance.randrange(10**6)}")

    def report_failure(self) -> str:
        name = self._resource()
        self.causes.add_relocation(name)
        node = self._chance.choice(self._site.running(name) or self._site.nodes)
        return self._begin("failure", f"crm_resource --fail -r {name} -N {node}")

    def slow_down(self) -> str:
        """Make one action of a third of the resources slow until the round ends, but not so slow that it times out."""
        action, seconds = self._chance.choice(("monitor", "monitor", "start", "stop")), self._chance.uniform(0.2, 2)
        for name in self._chance.sample(self._resources, len(self._resources) // 3):
            (self._site.folder / "slow" / f"{name}-{action}").write_text(f"{seconds:.1f}\n")
        return f"{action} takes {seconds:.1f} s"

    def finish(self) -> bool:
        """End slowness and maintenance. Return False if a command still runs or the cluster refuses: then try again."""
        for file in (self._site.folder / "slow").iterdir():
            file.unlink()
        with (self._site.folder / "commands.lock").open() as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return False
        return all(self._site.run(line).returncode == 0 for line in sorted(self._reverts))

    # Checks ----------------------------------------------------------------------------------------------------------

    def add_lost_nodes(self, nodes: set[str]) -> None:
        """Record the nodes that may have left in this round. Without a majority, the others stop their resources."""
        self.causes.add_nodes(nodes if 2 * len(nodes) < len(self._site.nodes) else self._site.nodes)

    def judge_round(self) -> None:
        """Check a round after the cluster has converged, and begin the next one."""
        places = self._places()
        self._judge_restarts()
        self._judge_monitors(places)
        self._reverts.clear()
        self.causes = self._new_causes()

    def _judge_restarts(self) -> None:
        actions = self._site.actions()
        for node, resource, action in actions[self._judged :]:
            self.causes.on_action(node, resource, f"{action} of {resource} on {node}")
        self._judged = len(actions)
        unexplained = self.causes.unexplained()
        assert not unexplained, f"nothing in this round justifies: {'; '.join(unexplained)}"

    def _judge_monitors(self, places: Mapping[str, list[str]]) -> None:
        folder = self._site.folder / "monitored"
        marks = [folder / f"{node}-{name}" for name, nodes in places.items() for node in nodes]
        for mark in marks:
            mark.unlink(missing_ok=True)
        for mark in marks:
            wait_for(mark.exists, f"the monitor {mark.name} runs", MONITOR_TIMEOUT_S)

    def summary(self) -> str:
        """Return how many commands of each kind have succeeded. Many fail, because their node has no quorum."""
        lines = (self._site.folder / "commands.log").read_text().splitlines()
        ended = Counter(line.split()[0] for line in lines)
        return "commands that succeeded: " + ", ".join(
            f"{kind} {lines.count(f'{kind} 0')} of {count}" for kind, count in sorted(ended.items())
        )
