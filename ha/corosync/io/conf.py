# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads a node's corosync.conf, and finds the node in it. corosync need not run, nor be installed."""

from __future__ import annotations

from collections.abc import Mapping

from ha.corosync.model.conf import MAX_COROSYNC_CONF_BYTES, CorosyncConfError, Setting, cmap_keys, parse
from ha.corosync.model.keys import InvalidKey, is_address, node_prefixes, settings_of
from ha.corosync.model.settings import Settings
from ha.heartbeat.io.udp import is_own_address
from ha.root import Root
from ha.saved_text import ConfigError
from ha.whole_file import read_text

_EXAMPLE = {"totem.cluster_name": "debian", "nodelist.node.0.name": "node1", "nodelist.node.0.ring0_addr": "127.0.0.1"}
"""What Debian's package installs as corosync.conf."""
_CREATE = "ha cluster init --layer corosync"


def load(root: Root) -> Settings:
    """Return the settings in corosync.conf. Raises CorosyncConfError with file and line, also if it is missing."""
    return _settings(root, _read(root))


def is_example(root: Root) -> bool:
    """Return True if corosync.conf describes the one-node cluster that Debian installs, and so not a real one."""
    try:
        return _is_example(_values(_read(root)))
    except CorosyncConfError:
        return False


def own_name(root: Root) -> str:
    """Return this node's name in the node list. Raises CorosyncConfError if the list lacks it, and RootError.

    A name in nodeinfo must match exactly. Otherwise the entry is the one with the host name, with or without a domain,
    or else the only one with an address of this machine.
    """
    keys = _read(root)
    values, host = _values(keys), root.node_name(anew=True)
    names = [node.name for node in _settings(root, keys).nodes]
    if host in names:
        return host
    if _is_example(values):
        raise CorosyncConfError(
            [f"{root.corosync_conf}: this is Debian's example, with node1 on 127.0.0.1; run: {_CREATE}"]
        )
    remedy = "add it on every node, or correct the host name"
    if (nodeinfo := root.config_dir / "nodeinfo").exists():
        remedy = f"add it on every node, or correct {nodeinfo}"
    else:
        addresses = zip(names, (values.get(f"{prefix}ring0_addr", "") for prefix in node_prefixes(values)), strict=True)
        found = [name for name in names if host.startswith(f"{name}.")]
        found = found or [name for name in names if name.startswith(f"{host}.")]
        found = found or [name for name, address in addresses if is_address(address) and is_own_address(address)]
        if len(found) == 1:
            return found[0]
    raise CorosyncConfError(
        [f"{root.corosync_conf}: this node, {host!r}, is not in the node list ({', '.join(names)}): {remedy}"]
    )


def _read(root: Root) -> dict[str, Setting]:
    path = root.corosync_conf
    try:
        text = read_text(path, MAX_COROSYNC_CONF_BYTES)
    except FileNotFoundError as error:
        raise CorosyncConfError([f"{path}: {error.strerror}: copy it from another node, or run: {_CREATE}"]) from error
    except OSError as error:
        raise CorosyncConfError([f"{path}: {error.strerror}"]) from error
    except ConfigError as error:
        raise CorosyncConfError([str(error)]) from error
    return cmap_keys(parse(text, str(path)))


def _values(keys: Mapping[str, Setting]) -> dict[str, str]:
    return {key: setting.value for key, setting in keys.items()}


def _settings(root: Root, keys: Mapping[str, Setting]) -> Settings:
    try:
        return settings_of(_values(keys))
    except InvalidKey as error:
        section = error.key.rpartition(".")[0] + "."
        near = keys.get(error.key) or next((each for key, each in keys.items() if key.startswith(section)), None)
        raise CorosyncConfError([f"{root.corosync_conf}{f':{near.line}' if near else ''}: {error}"]) from error


def _is_example(values: Mapping[str, str]) -> bool:
    return _EXAMPLE.items() <= values.items() and len(node_prefixes(values)) == 1
