# SPDX-License-Identifier: GPL-2.0-or-later
"""The search paths for agents, and the environment that all agents share.

Each path can be set as a colon-separated list in the worker's environment (its supervisor.d stanza):

    HA_OCF_PATH       directories with a folder for each provider     /usr/lib/ocf/resource.d
    HA_RESOURCE_PATH  Heartbeat's resource scripts                    /etc/ha.d/resource.d
    HA_LSB_PATH       init scripts                                    /etc/init.d
    HA_FENCE_PATH     fence agents                                    /usr/sbin

By default, the machine's directories come first and Heartbeat's own agents last. A node with its own root directory
searches below that root, then Heartbeat's agents, then the machine's OCF and fence agents. It never uses the machine's
init scripts, which all nodes on the machine would share.
"""

from __future__ import annotations

import os
import re
import stat
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

from msgspec import Struct

from ha.lib.environment.files import read_environment
from ha.lib.environment.settings import value_of
from ha.root import Root, layer_in_use, shipped

AGENT_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.+@-]{0,127}")
"""A valid agent or provider name. Without a slash or a leading dot, it cannot lead out of the search path."""
SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
NO_INNER_TIMEOUTS = {"PCMK_service": "pacemaker-fenced"}
"""In this environment the fence-agents library switches off its power, shell and login timeouts."""

OCF = "/usr/lib/ocf/resource.d"
HEARTBEAT = "/etc/ha.d/resource.d"
LSB = "/etc/init.d"
FENCE = "/usr/sbin"


class AgentPlaces(Struct, frozen=True):
    """The search path of each kind of agent."""

    ocf: tuple[Path, ...]
    heartbeat: tuple[Path, ...]
    lsb: tuple[Path, ...]
    fence: tuple[Path, ...]

    @classmethod
    def choose(cls, root: Root, environment: Mapping[str, str] = os.environ) -> AgentPlaces:
        """Return the search paths for this root directory and environment."""
        ours = shipped("resource.d")
        return cls(
            ocf=_choose(environment, "HA_OCF_PATH", root, OCF, ours / "ocf", machine_too=True),
            heartbeat=_choose(environment, "HA_RESOURCE_PATH", root, HEARTBEAT, ours / "heartbeat"),
            lsb=_choose(environment, "HA_LSB_PATH", root, LSB, None),
            fence=_choose(environment, "HA_FENCE_PATH", root, FENCE, ours / "stonith", machine_too=True),
        )


def _choose(
    environment: Mapping[str, str], variable: str, root: Root, standard: str, ours: Path | None, *,
    machine_too: bool = False,
) -> tuple[Path, ...]:  # fmt: skip
    if variable in environment:
        return tuple(Path(entry) for entry in environment[variable].split(":") if entry.startswith("/"))
    shipped_too = () if ours is None else (ours,)
    if not root.prefix:
        return (Path(standard), *shipped_too)
    return (root.path(standard), *shipped_too, *([Path(standard)] if machine_too else []))


def find(directories: tuple[Path, ...], name: str, provider: str = "") -> Path | None:
    """Return the first file of this name in the directories, or None if there is none or the name is invalid.

    A path that cannot be examined is returned too. Executing it then shows the real error, instead of "not installed".
    """
    if not AGENT_NAME.fullmatch(name) or (provider and not AGENT_NAME.fullmatch(provider)):
        return None
    for directory in directories:
        path = os.path.join(directory, provider, name)  # pathlib is slow, and this runs for every agent call
        try:
            if stat.S_ISREG(os.stat(path).st_mode):
                return Path(path)
        except (FileNotFoundError, NotADirectoryError):
            continue
        except OSError:
            return Path(path)
    return None


def list_agents(directories: tuple[Path, ...], provider: str = "", prefix: str = "") -> list[str]:
    """Return the sorted names of the executable files in the directories that begin with `prefix`."""
    found = set()
    for directory in directories:
        for path in _entries(directory / provider):
            if path.name.startswith(prefix) and path.is_file() and os.access(path, os.X_OK):
                found.add(path.name)
    return sorted(found)


def list_providers(directories: tuple[Path, ...]) -> list[str]:
    return sorted({path.name for directory in directories for path in _entries(directory) if path.is_dir()})


def _entries(directory: Path) -> Iterator[Path]:
    if directory.is_dir():
        yield from (path for path in directory.iterdir() if AGENT_NAME.fullmatch(path.name))


def agent_environment(root: Root, node: str) -> dict[str, str]:
    """Return the base environment of every agent on this node: what the environment files and the cluster set.

    Nothing is inherited from the worker. As under Pacemaker there is no HOME, so programs look up their user's.

    HA_ROOT makes the commands that an agent calls address this node. HA_PYTHON is Heartbeat's interpreter. Its
    directory holds Heartbeat's commands and is HA_SBIN_DIR, because agents call `$HA_SBIN_DIR/crm_attribute`. On the
    PATH, these commands come before Pacemaker's.

    Agents log to syslog and to standard error, so that the result of a failure includes its cause. A node with its own
    root directory leaves the machine's syslog alone.
    """
    configured = read_environment(root).variables
    commands, system = os.path.dirname(sys.executable), _system_path(configured.get("PATH", ""))
    return {
        "HA_LOGFACILITY": value_of(configured, "PCMK_logfacility") or ("" if root.prefix else "daemon"),
        "HA_debug": "0",
        **configured,
        "PATH": f"{commands}:{system}" if root.prefix else search_path(commands, system),
        "LC_ALL": "C",
        "HA_PYTHON": sys.executable,
        "HA_CURHOST": node,
        "HA_SBIN_DIR": commands,
        "HA_RSCTMP": str(root.agents_dir),
        "HA_LOGFILE": "/dev/stderr",
        "OCF_OUTPUT_FORMAT": "text",
        "PCMK_service": "pacemaker-execd",
        **_layer_variables(root),
        **_root_variables(root),
    }


def _system_path(configured: str) -> str:
    """Return the absolute directories of a configured PATH, followed by the system's. `$PATH` is not expanded."""
    folders = (*configured.split(":"), *SYSTEM_PATH.split(":"))
    return ":".join(dict.fromkeys(folder for folder in folders if folder.startswith("/")))


def _layer_variables(root: Root) -> dict[str, str]:
    if layer_in_use(root) != "corosync":
        return {"HA_cluster_type": "heartbeat"}
    layer = dict.fromkeys(("HA_cluster_type", "HA_quorum_type", "PCMK_cluster_type", "PCMK_quorum_type"), "corosync")
    return {**layer, "HA_mcp": "true", "PCMK_mcp": "true"}


def _root_variables(root: Root) -> dict[str, str]:
    """Return what keeps the agents of a node with its own root directory from sharing state with other nodes.

    Source of the names: ocf-directories of resource-agents.
    """
    if not root.prefix:
        return {}
    transient = dict.fromkeys(("HA_VARRUN", "HA_VARLOCK", "HA_RSCTMP_OLD"), str(root.agents_dir))
    return {"HA_ROOT": root.prefix, "HA_VARLIB": str(root.state_dir), **transient}


def search_path(commands: str, system: str = SYSTEM_PATH) -> str:
    """Return a PATH that finds the cluster commands of the directory `commands`, whatever else is installed.

    That directory also holds the virtual environment's python3, which lacks the system's modules that agents import.
    So an installation has a second directory with only the commands. After `pip install` there is none, and `commands`
    comes first only if another program's commands would be found otherwise.
    """
    if os.path.isdir(only_commands := os.path.join(os.path.dirname(commands), "commands")):
        return f"{only_commands}:{system}"
    found = next(filter(os.path.exists, (f"{folder}/crm_attribute" for folder in system.split(":"))), None)
    is_hidden = found is not None and os.path.realpath(found) != os.path.realpath(f"{commands}/crm_attribute")
    return f"{commands}:{system}" if is_hidden else f"{system}:{commands}"
