# SPDX-License-Identifier: GPL-2.0-or-later
"""What the agent records in the cluster: its promotion score, and which server is the sole copy."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

from ha.lib.errors import Error
from ha.postgresql.election import Score

ADDRESS_AGENTS = ("IPaddr2", "IPaddr")


def run_tool(folder: Path, name: str, *arguments: str) -> str:
    done = subprocess.run([folder / name, *arguments], capture_output=True, text=True, check=False)
    if done.returncode:
        raise Error(f"{name} failed with exit code {done.returncode}: {' '.join(done.stderr.split())}")
    return done.stdout


def colocated_addresses(configuration: ElementTree.Element, resource: str) -> set[str]:
    """Return the IP addresses of the resources that a colocation constraint puts with this one's clone."""
    tops = {top.get("id"): top for top in configuration.iterfind("resources/*")}
    clones = {name for name, top in tops.items() if any(each.get("id") == resource for each in top.iter("primitive"))}
    colocations = (each for each in configuration.iter("rsc_colocation") if each.get("with-rsc") in clones)
    followers = (tops[name] for each in colocations if (name := each.get("rsc")) in tops)
    addresses = (each for top in followers for each in top.iter("primitive") if each.get("type") in ADDRESS_AGENTS)
    return {pair.get("value", "") for each in addresses for pair in each.iterfind("*/nvpair[@name='ip']")}


class Cluster(NamedTuple):
    tools: Path
    """The folder of the cluster manager's commands."""
    resource: str
    node: str
    nodes: frozenset[str]

    @property
    def others(self) -> list[str]:
        return sorted(self.nodes - {self.node})

    @property
    def synchronous_names(self) -> str:
        """The value of synchronous_standby_names with which a commit waits for any one replica."""
        return "ANY 1 (" + ", ".join(f'"{name}"' for name in self.others) + ")"

    @property
    def marking_command(self) -> str:
        """The command with which the operator marks this node's server as the sole copy."""
        return f"crm_attribute --node {self.node} --name {self.resource}-sole-copy --update true"

    def set_score(self, score: Score | None) -> None:
        """Set or remove the score. A failure is only logged: the server is healthy, and the next monitor retries."""
        change = ["--delete"] if score is None else [f"--update={score.value}"]
        try:
            self._attribute(self.node, f"master-{self.resource}", "reboot", *change)
        except Error as error:
            print(f"cannot change the promotion score: {error}", file=sys.stderr)

    def sole_copies(self) -> set[str]:
        """Return the nodes whose server may have writes that no other has."""
        nodes = ElementTree.fromstring(run_tool(self.tools, "cibadmin", "--query", "--scope", "nodes"))
        mark = f"instance_attributes/nvpair[@name='{self.resource}-sole-copy'][@value='true']"
        return {node.attrib["uname"] for node in nodes if node.find(mark) is not None}

    def floating_addresses(self) -> set[str]:
        """Return the addresses that the cluster keeps with this resource."""
        configuration = run_tool(self.tools, "cibadmin", "--query", "--scope", "configuration")
        return colocated_addresses(ElementTree.fromstring(configuration), self.resource)

    def mark_sole_copy(self) -> None:
        self._attribute(self.node, f"{self.resource}-sole-copy", "forever", "--update", "true")

    def unmark_sole_copy(self, node: str) -> None:
        self._attribute(node, f"{self.resource}-sole-copy", "forever", "--delete")

    def _attribute(self, node: str, name: str, lifetime: str, *change: str) -> None:
        run_tool(self.tools, "crm_attribute", "--node", node, "--name", name, "--lifetime", lifetime, *change)
