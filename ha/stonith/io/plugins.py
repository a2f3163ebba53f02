# SPDX-License-Identifier: GPL-2.0-or-later
"""Linux-HA plug-ins of cluster-glue as fence agents: `external/NAME`, and compiled ones (`apcmaster`, `meatware` ...).

| Ours | external/NAME (a script) | compiled, by /usr/sbin/stonith |
|---|---|---|
| off, on, reboot | SCRIPT off, on, reset NODE | -T off, on, reset NODE |
| monitor | SCRIPT status | -S |
| list | SCRIPT gethosts | -l |
| metadata | SCRIPT getconfignames | -n |

Parameters go into the environment. A plug-in has no state of a single node: `status` of one is not asked.
Source: cluster-glue's README.external and stonith(8) (agents.md section 6).
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from pathlib import Path

from msgspec import Struct

from ha.root import Root
from ha.stonith.model.device import EXTERNAL, PLUGIN_TARGET

PLUGINS = "/usr/lib/stonith/plugins/external"
STONITH = "/usr/sbin/stonith"
HELPERS = "/usr/share/cluster-glue"
"""Holds ha_log.sh, which most external plug-ins call by its bare name."""
ACTIONS = ("on", "off", "reboot", "list", "monitor")
ORDERS = {"on": "on", "off": "off", "reboot": "reset"}
EXTERNAL_QUERIES = {"monitor": "status", "list": "gethosts", "metadata": "getconfignames"}
COMPILED_QUERIES = {"monitor": "-S", "list": "-l", "metadata": "-n"}
NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.+-]{0,127}")
VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_-]{0,255}")


class PluginError(ValueError):
    """The plug-in cannot be called so; the text says why."""


class Plugin(Struct, frozen=True):
    """`path` is the script itself, or the command `stonith` for a compiled one."""

    name: str
    path: Path

    @property
    def external(self) -> bool:
        return self.name.startswith(EXTERNAL)

    def argv(self, action: str, node: str) -> tuple[str, ...]:
        """Raises PluginError for an action that plug-ins do not have."""
        queries = EXTERNAL_QUERIES if self.external else COMPILED_QUERIES
        call: tuple[str, ...] = () if self.external else ("-t", self.name, "-E")
        if action in ORDERS:
            if not node or node.startswith("-"):
                raise PluginError(f"invalid node name {node!r} for {self.name}")
            order = (ORDERS[action], node) if self.external else ("-T", ORDERS[action], node)
            return (str(self.path), *call, *order)
        if action not in queries:
            raise PluginError(f"Linux-HA plug-ins do not support the action {action!r}")
        if action == "metadata" and not self.external:
            call = ("-t", self.name)
        return (str(self.path), *call, queries[action])


def find_plugin(root: Root, name: str) -> Plugin | None:
    """None when it is no plug-in's name, or there is none of that name (for compiled ones: no command `stonith`)."""
    bare = name.removeprefix(EXTERNAL)
    if not NAME.fullmatch(bare) or bare.startswith("fence_"):
        return None
    standard = f"{PLUGINS}/{bare}" if bare != name else STONITH
    for path in dict.fromkeys((root.path(standard), Path(standard))):
        if path.is_file():
            return Plugin(name, path)
    return None


def list_external(root: Root) -> list[str]:
    """Names of the external plug-ins that are installed, sorted."""
    found = set()
    for folder in dict.fromkeys((root.path(PLUGINS), Path(PLUGINS))):
        if folder.is_dir():
            found |= {path.name for path in folder.iterdir() if os.access(path, os.X_OK) and path.is_file()}
    return sorted(EXTERNAL + name for name in found if NAME.fullmatch(name))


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
