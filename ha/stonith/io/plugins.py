# SPDX-License-Identifier: GPL-2.0-or-later
"""Calls the Linux-HA plug-ins of cluster-glue as fence agents: `external/NAME`, and compiled ones such as `apcmaster`.

    action           external/NAME (a script)    compiled (through /usr/sbin/stonith)
    off, on, reboot  SCRIPT off|on|reset NODE    -T off|on|reset NODE
    monitor          SCRIPT status               -S
    list             SCRIPT gethosts             -l
    metadata         SCRIPT getconfignames       -n

Parameters are passed in the environment. A plug-in cannot report the power state of a single node. Source:
cluster-glue's README.external and stonith(8).
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from msgspec import Struct

from ha.root import Root
from ha.stonith.model.device import EXTERNAL, PLUGIN_TARGET

PLUGIN_FOLDERS = ("/usr/lib/stonith/plugins/external", "/usr/lib64/stonith/plugins/external")
"""cluster-glue and sbd install below the system's library directory, which is /usr/lib64 on SUSE and Fedora."""
STONITH = "/usr/sbin/stonith"
HELPERS = "/usr/share/cluster-glue"
"""Holds ha_log.sh, which most external plug-ins call by its bare name."""
ACTIONS = ("on", "off", "reboot", "list", "monitor")
POWER_ACTIONS = {"on": "on", "off": "off", "reboot": "reset"}
EXTERNAL_QUERIES = {"monitor": "status", "list": "gethosts", "metadata": "getconfignames"}
COMPILED_QUERIES = {"monitor": "-S", "list": "-l", "metadata": "-n"}
NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.+-]{0,127}")
VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_-]{0,255}")


class PluginError(ValueError):
    """The action, node name or parameter cannot be passed to a plug-in. The message gives the reason."""


class Plugin(Struct, frozen=True):
    """An installed plug-in. `path` is its script, or the program `stonith` for a compiled plug-in."""

    name: str
    path: Path

    @property
    def external(self) -> bool:
        return self.name.startswith(EXTERNAL)

    def argv(self, action: str, node: str) -> tuple[str, ...]:
        """Return the command line for an action.

        Raises PluginError for an unsupported action or an invalid node name.
        """
        queries = EXTERNAL_QUERIES if self.external else COMPILED_QUERIES
        call: tuple[str, ...] = () if self.external else ("-t", self.name, "-E")
        if action in POWER_ACTIONS:
            if not node or node.startswith("-"):
                raise PluginError(f"invalid node name {node!r} for {self.name}")
            arguments = (POWER_ACTIONS[action], node) if self.external else ("-T", POWER_ACTIONS[action], node)
            return (str(self.path), *call, *arguments)
        if action not in queries:
            raise PluginError(f"Linux-HA plug-ins do not support the action {action!r}")
        if action == "metadata" and not self.external:
            call = ("-t", self.name)
        return (str(self.path), *call, queries[action])


def find_plugin(root: Root, name: str) -> Plugin | None:
    """Return the plug-in of this name, or None if it is not installed.

    A compiled plug-in counts as installed if the program `stonith` is.
    """
    bare = name.removeprefix(EXTERNAL)
    if not NAME.fullmatch(bare) or bare.startswith("fence_"):
        return None
    standard = [f"{folder}/{bare}" for folder in PLUGIN_FOLDERS] if bare != name else [STONITH]
    for path in _places(root, standard):
        if path.is_file():
            return Plugin(name, path)
    return None


def list_external(root: Root) -> list[str]:
    """Return the sorted names of the installed external plug-ins."""
    found = set()
    for folder in _places(root, PLUGIN_FOLDERS):
        if folder.is_dir():
            found |= {path.name for path in folder.iterdir() if os.access(path, os.X_OK) and path.is_file()}
    return sorted(EXTERNAL + name for name in found if NAME.fullmatch(name))


def _places(root: Root, paths: Sequence[str]) -> list[Path]:
    """Return the paths below the node's root, and then those of the machine."""
    return list(dict.fromkeys((*map(root.path, paths), *map(Path, paths))))


def plugin_environment(environment: Mapping[str, str], options: Mapping[str, str]) -> dict[str, str]:
    """Return the agents' environment with cluster-glue's helpers on the PATH and the plug-in's parameters added.

    Raises PluginError for a parameter that cannot be a variable or would replace one.
    """
    # Without cluster-glue's log daemon ha_log.sh writes to HA_LOGFILE, so that a failure carries its reason.
    found = {**environment, "PATH": f"{environment.get('PATH', os.defpath)}:{HELPERS}", "HA_LOGD": "no"}
    for name, value in options.items():
        if name == PLUGIN_TARGET:
            continue
        if not VARIABLE.fullmatch(name) or name in environment or name.startswith(("LD_", "HA_", "PYTHON")):
            raise PluginError(f"parameter {name!r} of a Linux-HA plug-in cannot be an environment variable")
        if "\0" in value:
            raise PluginError(f"parameter {name!r} contains a NUL byte")
        found[name] = value
    return found
