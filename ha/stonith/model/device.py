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

FENCE_LEGACY = "fence_legacy"
"""Pacemaker's wrapper for Linux-HA plug-ins. It takes the target from `nodename` and exports all other options."""
EXTERNAL = "external/"
"""Prefix of the Linux-HA plug-ins that are scripts."""

PORT = ("port", "plug")
"""Two names of the same option of the fence-agents library."""
PLUGIN_TARGET = "pcmk_plugin_target"
"""The option that carries the target of a Linux-HA plug-in to the adapter, and marks a plug-in's meta-data.

`port` and `nodename` cannot carry it: some plug-ins have parameters of these names."""
NOT_OPTIONS = frozenset({"action", "crm_feature_set", "provides", "stonith-timeout"})

OFF_ACTIONS = frozenset({"off", "poweroff", "disable"})
ON_ACTIONS = frozenset({"on", "poweron", "enable"})
READING_ACTIONS = frozenset(
    {"status", "stat", "monitor", "list", "list-status", "hostlist", "metadata", "meta-data", "manpage", "validate-all"}
)
PLUGIN_ALIASES = {"reset": "reboot", "poweroff": "off", "poweron": "on", "hostlist": "list", "stat": "monitor",
                  "status": "monitor"}  # fmt: skip
"""Other names that fence_legacy accepts for the actions of a plug-in."""

HostCheck = Literal["static-list", "dynamic-list", "status", "none"]
HOST_CHECKS: dict[str, HostCheck] = {
    "static-list": "static-list", "dynamic-list": "dynamic-list", "status": "status", "none": "none",
}  # fmt: skip
COUNT = re.compile(r"[0-9]{1,9}")
HOST_SEPARATORS = re.compile(r"(?:[;,\s]|\\n)+")
"""Pacemaker also takes a backslash and an n as the end of a line."""
MAP_ENTRY = re.compile(r"(?:\\.|[^;\s\\])+", re.DOTALL)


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

    def is_plugin(self, traits: AgentTraits) -> bool:
        """Return True for a Linux-HA plug-in that is called directly, not through fence_legacy."""
        return self.agent.startswith(EXTERNAL) or PLUGIN_TARGET in traits.parameters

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
        listed = HOST_SEPARATORS.split(self.parameters.get("pcmk_host_list", ""))
        return frozenset(node_key(host) for host in listed if host) | frozenset(self.host_map)

    def host_check(self, traits: AgentTraits) -> HostCheck:
        """How to learn which nodes it reaches, when the configuration does not say."""
        chosen = HOST_CHECKS.get(self.parameters.get("pcmk_host_check", "").lower())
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
        """Return the action that the agent is given for `action`.

        pcmk_ACTION_action renames it. The obsolete parameter action=off turns a reboot into off. Unlike Pacemaker, we
        ignore a name that would let a fence succeed without switching anything off.
        """
        name = f"pcmk_{_name(action)}_action"
        configured = self.parameters.get(name, "").strip()
        if configured and name not in self.ignored_actions:
            is_legacy = self.agent == FENCE_LEGACY or not self.agent.startswith("fence_")
            return PLUGIN_ALIASES.get(configured.lower(), configured) if is_legacy else configured
        return "off" if action == "reboot" and self._word("action") in OFF_ACTIONS else action

    @property
    def ignored_actions(self) -> list[str]:
        """The parameters that name an action for a fence and are ignored, because it may switch nothing off."""
        # An inverted relay cuts the power with "on". Its configuration says so by pcmk_on_action=off.
        harmless = READING_ACTIONS if self._word("pcmk_on_action") in OFF_ACTIONS else READING_ACTIONS | ON_ACTIONS
        ignored = [name for name in ("pcmk_off_action", "pcmk_reboot_action") if self._word(name) in harmless]
        return ignored if self._word("action") in {"", "reboot", *OFF_ACTIONS} else ["action", *ignored]

    def _word(self, name: str) -> str:
        """Return a parameter as the fence-agents library reads an action: without blanks, quotes and capitals."""
        return self.parameters.get(name, "").strip().strip('"').lower()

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
            if not name.startswith(("pcmk_", "CRM_meta_")) and name.lower() not in NOT_OPTIONS
        }
        if self.agent == FENCE_LEGACY:
            options.pop("option", None)  # its other name for `action`
        if target:
            options["nodename"] = self._nodename(target, traits)
            argument = self.host_argument(traits)
            if argument and not self._configured_outlet(argument):
                options[argument] = self.outlet(target, traits)
            elif not argument and target in self.host_map and not self._refuses_outlet:
                options.setdefault("port", self.host_map[target])  # the agent may read it without declaring it
        return options

    @property
    def _refuses_outlet(self) -> bool:
        return self.agent == FENCE_LEGACY or self._word("pcmk_host_argument") == "none"

    def _nodename(self, target: str, traits: AgentTraits) -> str:
        """Return the configured `nodename` if it is a plug-in's own parameter or can only mean the target."""
        is_kept = self.is_plugin(traits) or self.host_list == {target}
        return (self._configured_outlet("nodename") if is_kept else "") or target

    def outlet(self, target: str, traits: AgentTraits) -> str:
        """What the device calls the target."""
        return self._configured_outlet(self.host_argument(traits)) or self.host_map.get(target, target)

    def _configured_outlet(self, argument: str) -> str:
        """Who configured it means it: `plug=3` for a device of one node. "dynamic" asks for the target's."""
        names = PORT if argument in PORT else (argument,)
        given = (self.parameters.get(name, "") for name in names)
        return next((value for value in given if value and value.lower() != "dynamic"), "")

    def host_argument(self, traits: AgentTraits) -> str:
        """Return the option that names the target's outlet, or "" if the agent takes none."""
        configured = self.parameters.get("pcmk_host_argument", "")
        if self._refuses_outlet:
            return ""
        if self.is_plugin(traits) and configured in ("", "nodename", *PORT):
            return PLUGIN_TARGET
        if configured:
            return configured
        if not traits.known or "port" in traits.parameters:
            return "plug" if "plug" in traits.parameters else "port"
        return "plug" if "plug" in traits.parameters else ""


def duration_ms(text: str) -> int:
    """Return a duration in ms, at most MAX_DURATION_MS; 0 if it is invalid. A bare number is in seconds."""
    return min(MAX_DURATION_MS, interval_ms(text))


def parse_host_map(text: str) -> dict[str, str]:
    """ "n1:outlet1;n2:2,3" -> {"n1": "outlet1", "n2": "2,3"}; "=" serves as ":", entries without are skipped.

    A backslash escapes the next character, such as a blank in the name of a virtual machine. As in Pacemaker, no
    backslash reaches the agent. Node names are lower case everywhere, so a map in capitals still finds them.
    """
    hosts: dict[str, str] = {}
    for entry in MAP_ENTRY.findall(text):
        if found := re.fullmatch(r"([^:=]+)[:=](.+)", entry):
            hosts[node_key(found[1])] = found[2].replace("\\", "")
    return hosts


def parse_host_list(output: str) -> frozenset[str]:
    """Return the names that the agent's action `list` printed: "port,alias" a line, or several nodes in one line."""
    names: set[str] = set()
    for line in output.splitlines():
        for name in re.split(r"[,;|]", line):
            if name.strip().lower() not in ("", "on", "off"):
                names.update((name.strip().lower(), *name.lower().split()))  # plug-ins may print all in one line
    return frozenset(names)


def _name(action: str) -> str:
    return action.replace("-", "_")
