# SPDX-License-Identifier: GPL-2.0-or-later
"""A fence device: an agent, its options, and the pcmk_* parameters that say what it can reach and how to call it.

Source: Pacemaker 2.1 documentation, "Special Meta-Attributes and parameters of fencing resources" (agents.md 6).
"""

from __future__ import annotations

import re
from typing import Literal

from msgspec import Struct

from ha.cib.language.node_names import node_key
from ha.cib.language.values import interval_ms

MAX_DURATION_MS = 24 * 3_600_000
MAX_TRIES = 10
DEFAULT_TRIES = 2

FENCE_WATCHDOG = "fence_watchdog"
"""The agent that stands for a node's own watchdog: nobody calls it, stonithd waits instead."""

PORT = ("port", "plug")
"""Two names of the same option of the fence-agents library."""

HostCheck = Literal["static-list", "dynamic-list", "status", "none"]
HOST_CHECKS: dict[str, HostCheck] = {
    "static-list": "static-list", "dynamic-list": "dynamic-list", "status": "status", "none": "none",
}  # fmt: skip
COUNT = re.compile(r"[0-9]{1,9}")
HOST_SEPARATORS = re.compile(r"[;,\s]+")


class AgentTraits(Struct, frozen=True):
    """What an agent's meta-data promises: its parameters and actions, by name."""

    parameters: frozenset[str] = frozenset()
    actions: frozenset[str] = frozenset()
    known: bool = False
    unfences: bool = False
    """Its `on` lets a node use what the device guards (a reservation, a port); it comes before resources run there."""
    on_target: bool = False
    """Its `on` works on the node itself only."""


class Device(Struct, frozen=True):
    """`parameters` are the instance attributes. `banned` nodes may not use it (location constraints of -INFINITY)."""

    id: str
    agent: str
    parameters: dict[str, str] = {}
    banned: frozenset[str] = frozenset()
    only: frozenset[str] | None = None
    """When set, no other nodes may use it (an opt-in rule)."""
    provides_unfencing: bool = False
    """Meta attribute provides=unfencing: it guards a disk or a port, whatever its agent's meta-data says."""

    def may_run_on(self, node: str) -> bool:
        return node not in self.banned and (self.only is None or node in self.only)

    # Hosts -----------------------------------------------------------------------------------------------------------

    @property
    def host_map(self) -> dict[str, str]:
        """Node -> the device's own name for it."""
        return parse_host_map(self.parameters.get("pcmk_host_map", ""))

    @property
    def host_list(self) -> frozenset[str]:
        """Nodes that it reaches by configuration."""
        listed = HOST_SEPARATORS.split(node_key(self.parameters.get("pcmk_host_list", "")))
        return frozenset(host for host in listed if host) | frozenset(self.host_map)

    def host_check(self, traits: AgentTraits) -> HostCheck:
        """How to learn which nodes it reaches, when the configuration does not say."""
        chosen = HOST_CHECKS.get(self.parameters.get("pcmk_host_check", ""))
        if chosen is not None:
            return chosen
        if self.host_list:
            return "static-list"
        if "list" in traits.actions or "list-status" in traits.actions:
            return "dynamic-list"
        return "status" if "status" in traits.actions or not traits.known else "none"

    def must_list(self, traits: AgentTraits) -> bool:
        """Whether only its list keeps it from shooting the wrong node. An agent that is told the target fails for one
        that it does not know; a Linux-HA plug-in such as external/ipmi does not look at the name."""
        if not self.agent.startswith("fence_"):
            return self.host_check(traits) in ("dynamic-list", "status")
        argument = self.host_argument(traits)
        return self.host_check(traits) == "dynamic-list" and (not argument or bool(self._configured_outlet(argument)))

    # Calls -----------------------------------------------------------------------------------------------------------

    def action_name(self, action: str) -> str:
        """What the agent calls it."""
        return self.parameters.get(f"pcmk_{_name(action)}_action", action)

    def timeout_ms(self, action: str, default_ms: int) -> int:
        configured = duration_ms(self.parameters.get(f"pcmk_{_name(action)}_timeout", ""))
        return configured if configured else default_ms

    def tries(self, action: str) -> int:
        text = self.parameters.get(f"pcmk_{_name(action)}_retries", "")
        return min(MAX_TRIES, max(1, int(text))) if COUNT.fullmatch(text) else DEFAULT_TRIES

    def delay_base_ms(self, target: str) -> int:
        """A duration, or one for each node: "n1:5s;n2:10s"."""
        text = self.parameters.get("pcmk_delay_base", "")
        if ":" in text:
            text = parse_host_map(text).get(target, "")
        return duration_ms(text)

    @property
    def delay_max_ms(self) -> int:
        return duration_ms(self.parameters.get("pcmk_delay_max", ""))

    def options(self, action: str, target: str, traits: AgentTraits) -> dict[str, str]:
        """The lines for the agent's standard input, without `action`. `target` is "" for list and monitor."""
        options = {
            name: value
            for name, value in sorted(self.parameters.items())
            if not name.startswith(("pcmk_", "CRM_meta_")) and name not in ("action", "crm_feature_set", "provides")
        }
        if target:
            options["nodename"] = target
            argument = self.host_argument(traits)
            if argument and not self._configured_outlet(argument):
                options[argument] = self.outlet(target, traits)
        return options

    def outlet(self, target: str, traits: AgentTraits) -> str:
        """What the device calls the target."""
        return self._configured_outlet(self.host_argument(traits)) or self.host_map.get(target, target)

    def _configured_outlet(self, argument: str) -> str:
        """Who configured it means it: `plug=3` for a device of one node. "dynamic" asks for the target's."""
        names = PORT if argument in PORT else (argument,)
        given = (self.parameters.get(name, "") for name in names)
        return next((value for value in given if value and value.lower() != "dynamic"), "")

    def host_argument(self, traits: AgentTraits) -> str:
        configured = self.parameters.get("pcmk_host_argument", "")
        if configured:
            return "" if configured == "none" else configured
        if not traits.known or "port" in traits.parameters:
            return "plug" if "plug" in traits.parameters else "port"
        return "plug" if "plug" in traits.parameters else ""


def duration_ms(text: str) -> int:
    """Return a duration in ms, at most MAX_DURATION_MS; 0 if it is invalid. A bare number is in seconds."""
    return min(MAX_DURATION_MS, interval_ms(text))


def parse_host_map(text: str) -> dict[str, str]:
    """ "n1:outlet1;n2:2,3" -> {"n1": "outlet1", "n2": "2,3"}; "=" serves as ":", entries without are skipped.

    Node names are lower case everywhere, so that a map written in capitals still finds them.
    """
    hosts: dict[str, str] = {}
    for entry in re.split(r"[;\s]+", text):
        if found := re.fullmatch(r"([^:=]+)[:=](.+)", entry):
            hosts[node_key(found[1])] = found[2]
    return hosts


def parse_host_list(output: str) -> frozenset[str]:
    """What the agent's action `list` printed: "port,alias" (or more) a line; both are names a map may point to."""
    names: set[str] = set()
    for line in output.splitlines():
        for name in line.replace("|", ",").split(",")[:2]:
            if name.strip():
                names.update((name.strip().lower(), *name.lower().split()))  # plug-ins may print all in one line
    return frozenset(names)


def _name(action: str) -> str:
    return action.replace("-", "_")
