# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O adapter of the agent catalog: finds this node's agents and asks them for their metadata.

It needs no running cluster. systemd units are found by their files, and only their limits need D-Bus.
"""

from __future__ import annotations

import glob
import os
import re
import shlex
import subprocess
from collections.abc import Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from ha.config.agent_metadata import Agent, AgentError
from ha.lib.environment.passing import passable_environment
from ha.lib.fence_packages import with_package
from ha.lrm.model.metadata import heartbeat_metadata, lsb_metadata
from ha.lrm.model.units import LISTED_SUFFIXES, UNIT_CLASSES, UNIT_DIRECTORIES, resource_name, unit_metadata, unit_name
from ha.root import Root
from ha.runner.places import AgentPlaces, agent_environment, find, list_agents, list_providers
from ha.stonith.io.plugins import STONITH, find_plugin, list_external, plugin_environment
from ha.stonith.model.agent_metadata import for_configuration

if TYPE_CHECKING:
    from ha.config.unit_limits import UnitLimits

CLASSES = ("ocf", "stonith", "systemd", "lsb", "service", "heartbeat")
METADATA_TIMEOUT_S = 30
MAX_SCRIPT_BYTES = 2_000_000


class AgentFiles:
    """The agents that are installed on the node with this root."""

    def __init__(self, root: Root, timeout_s: int = METADATA_TIMEOUT_S) -> None:
        self._root = root
        self._timeout_s = timeout_s
        self._places = AgentPlaces.choose(root)

    def installed(self, agent_class: str) -> list[Agent]:
        """Return the installed agents of one class, sorted."""
        places = self._places
        match agent_class:
            case "ocf":
                providers = list_providers(places.ocf)
                return [Agent("ocf", each, name) for each in providers for name in list_agents(places.ocf, each)]
            case "stonith":
                names = list_agents(places.fence, prefix="fence_") + list_external(self._root)
            case "systemd":
                names = self._units()
            case "service":
                names = sorted({*self._units(), *list_agents(places.lsb)})
            case _:
                names = list_agents(self._directories(agent_class))
        return [Agent(agent_class, "", name) for name in names]

    def has(self, agent: Agent) -> bool:
        """Return True if the agent is installed."""
        if self.path(agent) is not None:
            return True
        if agent.agent_class in ("systemd", "service"):
            return self._has_unit(agent.type)
        return agent.agent_class == "stonith" and self._has_plugin(agent.type)

    def path(self, agent: Agent) -> Path | None:
        """Return the agent's executable. None if it is missing, a systemd unit or a Linux-HA plug-in."""
        return find(self._directories(agent.agent_class), agent.type, agent.provider)

    def script(self, agent: Agent) -> str:
        """Return the text of the agent's executable, or "" if it has none. Raises AgentError."""
        path = self.path(agent)
        if path is None:
            return ""
        try:
            with path.open("rb") as stream:
                return stream.read(MAX_SCRIPT_BYTES).decode(errors="replace")
        except OSError as error:
            raise AgentError(f"cannot read {path}: {error.strerror}") from error

    def metadata_xml(self, agent: Agent) -> str:
        """Return the agent's metadata; for classes without any, what lrmd generates. Raises AgentError."""
        path = self.path(agent)
        if path is not None and agent.agent_class == "ocf":
            return self._output([str(path), "meta-data"])
        if path is not None and agent.agent_class == "stonith":
            return for_configuration(self._output([str(path)], stdin="action=metadata\n"))
        if not self.has(agent):
            raise AgentError(with_package(f"agent {agent} is not installed on this node", agent.type))
        return self._generated_metadata(agent)

    def command_to_disable(self, agent: Agent) -> str:
        """Return the command that keeps a unit or init script from starting at boot, or "" if it does not start then.

        Only the links that `systemctl enable` and `update-rc.d` make count, since only those can be removed.
        """
        if agent.agent_class in (*UNIT_CLASSES, "lsb") and self._has_unit(agent.type):
            unit = self._enabled_unit(unit_name(agent.type))
            return f"systemctl disable {shlex.quote(unit)}" if unit else ""
        if agent.agent_class in ("service", "lsb") and "/" not in agent.type:
            scripts = self._root.path("/etc").glob(f"rc[2-5].d/S[0-9][0-9]{glob.escape(agent.type)}")
            return f"update-rc.d {shlex.quote(agent.type)} disable" if any(scripts) else ""
        return ""

    def stop_limit_ms(self, agent: Agent) -> int | None:
        """Return the TimeoutStopSec of a unit and its parts, or None if none is a service or this node lacks systemd.

        Raises AgentError if systemd cannot tell.
        """
        if self.path(agent) is not None or not self._has_unit(agent.type):
            return None
        return self._unit_limits.stop_limit_ms(unit_name(agent.type)) if self._unit_limits else None

    @cached_property
    def _unit_limits(self) -> UnitLimits | None:
        # Imported here, because only a change that involves a unit needs jeepney.
        from ha.config.unit_limits import UnitLimits
        from ha.lrm.io.system_bus_address import bus_address

        try:
            address = bus_address(self._root)
        except ValueError as error:
            raise AgentError(str(error)) from error
        return None if address is None else UnitLimits(address)

    def _generated_metadata(self, agent: Agent) -> str:
        if agent.agent_class == "stonith":
            return self._plugin_metadata(agent.type)
        if agent.agent_class == "heartbeat":
            return heartbeat_metadata(agent.type) + "\n"
        if agent.agent_class == "systemd" or self.path(agent) is None:
            return unit_metadata(agent.type) + "\n"
        return lsb_metadata(agent.type, self.script(agent)) + "\n"

    def _directories(self, agent_class: str) -> tuple[Path, ...]:
        places = self._places
        by_class = {
            "ocf": places.ocf, "stonith": places.fence, "lsb": places.lsb, "service": places.lsb,
            "heartbeat": places.heartbeat,
        }  # fmt: skip
        return by_class.get(agent_class, ())

    def _output(self, command: Sequence[str], stdin: str = "", environment: Mapping[str, str] | None = None) -> str:
        try:
            done = subprocess.run(
                command, input=stdin, env=passable_environment(environment or self._environment()),
                encoding="utf-8", errors="replace",
                capture_output=True, timeout=self._timeout_s, check=False,
            )  # fmt: skip
        except OSError as error:
            raise AgentError(f"cannot run {command[0]}: {error.strerror}") from error
        except subprocess.TimeoutExpired as error:
            raise AgentError(f"{command[0]} printed no metadata within {self._timeout_s} s") from error
        if done.returncode:
            last_line = "".join(f": {line}" for line in done.stderr.strip().splitlines()[-1:])
            raise AgentError(f"{command[0]} printed no metadata (exit status {done.returncode}){last_line}")
        return done.stdout

    def _environment(self) -> dict[str, str]:
        return {**agent_environment(self._root, self._root.node_name()), "OCF_ROOT": "/usr/lib/ocf"}

    # systemd units ---------------------------------------------------------------------------------------------------

    def _unit_directories(self) -> list[Path]:
        return list(dict.fromkeys(path for each in UNIT_DIRECTORIES for path in (self._root.path(each), Path(each))))

    def _units(self) -> list[str]:
        names = {path.name for directory in self._unit_directories() for path in directory.glob("*.*")}
        return sorted(resource_name(name) for name in names if name.endswith(LISTED_SUFFIXES))

    def _enabled_unit(self, name: str) -> str | None:
        """Return the unit's own name if a target pulls it in. `name` may be an alias, such as sshd.service.

        A node with its own root directory does not boot with the machine, so the machine's links do not count for it.
        """
        folder = self._root.path(UNIT_DIRECTORIES[0])
        unit = Path(os.readlink(folder / name)).name if (folder / name).is_symlink() else name
        targets = (each for kind in ("wants", "requires") for each in folder.glob(f"*.target.{kind}"))
        return unit if any(os.path.lexists(each / unit) for each in targets) else None

    def _has_unit(self, name: str) -> bool:
        try:
            unit = unit_name(name)
        except ValueError:
            return False
        template = re.sub(r"@.*\.", "@.", unit)
        return any((each / file).exists() for each in self._unit_directories() for file in (unit, template))

    # Linux-HA plug-ins -----------------------------------------------------------------------------------------------

    def _has_plugin(self, name: str) -> bool:
        plugin = find_plugin(self._root, name)
        if plugin is None or plugin.external:
            return plugin is not None
        try:
            return name in self._output([str(plugin.path), "-L"]).split()
        except AgentError:
            return True  # reading its metadata then reports why the command fails

    def _plugin_metadata(self, name: str) -> str:
        return self._output([STONITH, "-t", name, "-m"], environment=plugin_environment(self._environment(), {}))
