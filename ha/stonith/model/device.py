# SPDX-License-Identifier: GPL-2.0-or-later
"""A fence device: its agent, its options, and the pcmk_* parameters that define its targets and how it is called.

Source: Pacemaker 2.1 documentation, "Special Meta-Attributes and parameters of fencing resources".
"""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Literal

from msgspec import Struct

from ha.cib.language.node_names import node_key
from ha.cib.language.values import interval_ms

MAX_DURATION_MS = 24 * 3_600_000
MIN_TIMEOUT_MS = 1_000
MAX_TRIES = 10
DEFAULT_TRIES = 2
QUERY_TIMEOUT_MS = 60_000
"""The timeout of a call that only reads, unless the device or a fencing sets one."""

FENCE_WATCHDOG = "fence_watchdog"
"""The agent that stands for a node's own watchdog. It is never called: stonithd waits instead."""

KEY_AGENTS = frozenset({"fence_scsi", "fence_mpath"})
"""The agents that remove a node's reservation key from its disks. They also succeed if that key is not registered."""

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


class AgentCapabilities(Struct, frozen=True):
    """The metadata of a fence agent, as far as it affects how the agent is called."""

    parameters: frozenset[str] = frozenset()
    actions: frozenset[str] = frozenset()
    known: bool = False
    """False if the metadata has not been read or is unreadable."""
    unfences: bool = False
    """The action "on" gives a node access to a disk or port, and must run before the node starts resources."""
    on_target: bool = False
    """The action "on" works only when the target itself runs it."""


class Device(Struct, frozen=True):
    """A fence device as it is configured in the CIB."""

    id: str
    agent: str
    parameters: dict[str, str] = {}
    """The instance attributes."""
    banned: frozenset[str] = frozenset()
    """The nodes that may not use the device, because of a location score of -INFINITY."""
    only: frozenset[str] | None = None
    """If set, only these nodes may use the device."""
    provides_unfencing: bool = False
    """The meta attribute provides=unfencing is set, so the device unfences whatever its agent's metadata says."""
    sets_with_rules: str = ""
    """If rules choose the parameters: a description of all sets, which is the same on every node."""
    detects_power_off: bool = False
    """The meta attribute detect-power-off is true."""

    def is_plugin(self, metadata: AgentCapabilities) -> bool:
        """Return True for a Linux-HA plug-in that is called directly, not through fence_legacy."""
        return self.agent.startswith(EXTERNAL) or PLUGIN_TARGET in metadata.parameters

    def needs_unfencing(self, metadata: AgentCapabilities) -> bool:
        """Return True if the device blocks a node's access to a disk or port, so that the node needs unfencing."""
        return self.provides_unfencing or metadata.unfences

    def removes_key(self, action: str) -> bool:
        return self.agent in KEY_AGENTS and action != "on"

    def may_run_on(self, node: str) -> bool:
        return node not in self.banned and (self.only is None or node in self.only)

    # Hosts -----------------------------------------------------------------------------------------------------------

    @property
    def host_map(self) -> dict[str, str]:
        """Return pcmk_host_map: the device's own name for each node."""
        return parse_host_map(self.parameters.get("pcmk_host_map", ""))

    @property
    def host_list(self) -> frozenset[str]:
        """Return the nodes that pcmk_host_list and pcmk_host_map name."""
        listed = HOST_SEPARATORS.split(self.parameters.get("pcmk_host_list", ""))
        return frozenset(node_key(host) for host in listed if host) | frozenset(self.host_map)

    def host_check(self, metadata: AgentCapabilities) -> HostCheck:
        """Return how to find out which nodes the device can fence: pcmk_host_check, or its default for this agent."""
        chosen = HOST_CHECKS.get(self.parameters.get("pcmk_host_check", "").lower())
        if chosen is not None:
            return chosen
        if self.host_list:
            return "static-list"
        if "list" in metadata.actions or "list-status" in metadata.actions:
            return "dynamic-list"
        return "status" if "status" in metadata.actions or not metadata.known else "none"

    def check_actions(self, metadata: AgentCapabilities) -> tuple[str, ...]:
        """Return the actions that can show whether the device has a target. The second is used if the first fails."""
        if self.must_list(metadata):
            return ("list",)
        is_chosen = self._word("pcmk_host_check") in HOST_CHECKS
        match self.host_check(metadata):
            case "dynamic-list":
                return ("list", "status") if "status" in metadata.actions and not is_chosen else ("list",)
            case "status" if is_chosen or metadata.known:
                return ("status",)
            case _:
                return ()

    def must_list(self, metadata: AgentCapabilities) -> bool:
        """Return True if only the device's list shows its targets, because it ignores the name that it is given.

        That holds for a Linux-HA plug-in such as external/ipmi, and for an agent with a fixed outlet.
        """
        if not self.agent.startswith("fence_"):
            return self.host_check(metadata) in ("dynamic-list", "status")
        argument = self.host_argument(metadata)
        return self.host_check(metadata) == "dynamic-list" and (not argument or bool(self._configured_outlet(argument)))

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
        """Return the action parameters that are ignored, because the action that they name may switch nothing off."""
        # An inverted relay cuts the power with "on". Its configuration says so by pcmk_on_action=off.
        harmless = READING_ACTIONS if self._word("pcmk_on_action") in OFF_ACTIONS else READING_ACTIONS | ON_ACTIONS
        ignored = [name for name in ("pcmk_off_action", "pcmk_reboot_action") if self._word(name) in harmless]
        return ignored if self._word("action") in {"", "reboot", *OFF_ACTIONS} else ["action", *ignored]

    def unknown_actions(self, metadata: AgentCapabilities) -> list[str]:
        """Return the configured names for a fencing's actions that the agent does not declare, as after a typo."""
        names = (self.action_name(action) for action in ("reboot", "off", "on"))
        known = {"reboot", *OFF_ACTIONS, *ON_ACTIONS, *metadata.actions}
        return [name for name in names if metadata.known and name.strip('"').lower() not in known]

    def _word(self, name: str) -> str:
        """Return a parameter as the fence-agents library reads an action: without blanks, quotes and capitals."""
        return self.parameters.get(name, "").strip().strip('"').lower()

    def timeout_ms(self, action: str, default_ms: int) -> int:
        """Return pcmk_ACTION_timeout, or `default_ms` if that is not set."""
        configured = duration_ms(self.parameters.get(f"pcmk_{_name(action)}_timeout", ""))
        return configured if configured else default_ms

    def tries(self, action: str) -> int:
        """Return how often the action is tried in all, from pcmk_ACTION_retries."""
        text = self.parameters.get(f"pcmk_{_name(action)}_retries", "")
        return min(MAX_TRIES, max(1, int(text))) if COUNT.fullmatch(text) else DEFAULT_TRIES

    def delay_base_ms(self, target: str) -> int:
        """Return pcmk_delay_base for the target, at most pcmk_delay_max.

        The parameter is one duration, or one for each node: "n1:5s;n2:10s".
        """
        text = self.parameters.get("pcmk_delay_base", "")
        if ":" in text:
            text = parse_host_map(text).get(target, "")
        return min(duration_ms(text), self._delay_max_ms or MAX_DURATION_MS)

    @property
    def agent_delay_ms(self) -> int:
        """The parameter `delay`, for which the agent itself waits."""
        return duration_ms(self.parameters.get("delay", ""))

    def fixed_delay_ms(self, target: str) -> int:
        return self.delay_base_ms(target) + self.agent_delay_ms

    def longest_delay_ms(self, target: str) -> int:
        return self._delay_max_ms or self.delay_base_ms(target)

    @property
    def action_limit(self) -> int | None:
        """How many calls of its agent one node runs at once, or None for any number."""
        text = self.parameters.get("pcmk_action_limit", "1")
        if text == "-1":
            return None
        return max(1, int(text)) if COUNT.fullmatch(text) else 1

    @property
    def _delay_max_ms(self) -> int:
        return duration_ms(self.parameters.get("pcmk_delay_max", ""))

    def options(self, action: str, target: str, metadata: AgentCapabilities) -> dict[str, str]:
        """Return the options for the agent's standard input, without `action`. `target` is "" for list and monitor."""
        options = {
            name: value
            for name, value in sorted(self.parameters.items())
            if not name.startswith(("pcmk_", "CRM_meta_")) and name.lower() not in NOT_OPTIONS
        }
        if self.agent == FENCE_LEGACY:
            options.pop("option", None)  # fence_legacy's other name for `action`
        if target:
            options["nodename"] = self._nodename(target, metadata)
            argument = self.host_argument(metadata)
            if argument and not self._configured_outlet(argument):
                options[argument] = self.outlet(target, metadata)
            elif not argument and target in self.host_map and not self.refuses_outlet:
                options.setdefault("port", self.host_map[target])  # the agent may read it without declaring it
        return options

    @property
    def refuses_outlet(self) -> bool:
        """True if the agent is given no outlet, whatever pcmk_host_map says."""
        return self.agent == FENCE_LEGACY or self._word("pcmk_host_argument") == "none"

    def _nodename(self, target: str, metadata: AgentCapabilities) -> str:
        """Return the configured `nodename` if it is a plug-in's own parameter or can only mean the target."""
        is_kept = self.is_plugin(metadata) or self.host_list == {target}
        return (self._configured_outlet("nodename") if is_kept else "") or target

    def outlet(self, target: str, metadata: AgentCapabilities) -> str:
        """Return the device's name for the target, such as an outlet number or the name of a virtual machine."""
        return self._configured_outlet(self.host_argument(metadata)) or self.host_map.get(target, target)

    def fixed_outlet(self, metadata: AgentCapabilities) -> str:
        """Return the outlet that the device switches for any target, if no list of hosts says which node is on it."""
        is_open = self.host_check(metadata) in ("dynamic-list", "status") and not self.host_list
        return self._configured_outlet(self.host_argument(metadata)) if is_open else ""

    def is_in_list(self, target: str, names: Collection[str]) -> bool:
        """Return True if the result of `parse_host_list` has the target, or all outlets that it is mapped to."""
        return all(outlet in names for outlet in split_outlets(self.host_map.get(target, target)))

    def _configured_outlet(self, argument: str) -> str:
        """Return a fixed outlet from the parameters, such as plug=3, or "" if there is none or it is "dynamic"."""
        names = PORT if argument in PORT else (argument,)
        given = (self.parameters.get(name, "") for name in names)
        return next((value for value in given if value and value.lower() != "dynamic"), "")

    def host_argument(self, metadata: AgentCapabilities) -> str:
        """Return the option that names the target's outlet, or "" if the agent takes none."""
        configured = self.parameters.get("pcmk_host_argument", "")
        if self.refuses_outlet:
            return ""
        if self.is_plugin(metadata) and configured in ("", "nodename", *PORT):
            return PLUGIN_TARGET
        if configured:
            return configured
        if not metadata.known or "port" in metadata.parameters:
            return "plug" if "plug" in metadata.parameters else "port"
        return "plug" if "plug" in metadata.parameters else ""


def attempt_timeout_ms(requested_ms: int) -> int:
    """Return the time for each attempt of a request, with a device that has no timeout of its own.

    It limits the agent alone. Fencing delays and the wait for a watchdog come on top.
    """
    return max(MIN_TIMEOUT_MS, requested_ms)


def duration_ms(text: str) -> int:
    """Return a duration in ms, at most MAX_DURATION_MS; 0 if it is invalid. A bare number is in seconds."""
    return min(MAX_DURATION_MS, interval_ms(text))


def parse_host_map(text: str) -> dict[str, str]:
    """Parse "n1:outlet1;n2:2,3" into {"n1": "outlet1", "n2": "2,3"}. "=" may replace ":"; other entries are skipped.

    A backslash escapes the next character, such as a blank in the name of a virtual machine. As in Pacemaker, no
    backslash reaches the agent. Node names are converted to lower case.
    """
    hosts: dict[str, str] = {}
    for entry in MAP_ENTRY.findall(text):
        if found := re.fullmatch(r"([^:=]+)[:=](.+)", entry):
            hosts[node_key(found[1])] = found[2].replace("\\", "")
    return hosts


def split_outlets(value: str) -> list[str]:
    """Return the outlets of a value such as "2,3" in lower case. The fence-agents library switches all of them."""
    return [outlet.strip().lower() for outlet in value.split(",") if outlet.strip()] or [value]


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
