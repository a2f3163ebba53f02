# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads a node's corosync.conf, and finds the node in it. corosync need not run, nor be installed."""

from __future__ import annotations

from ha.corosync.model.conf import MAX_COROSYNC_CONF_BYTES, CorosyncConfError, cmap_keys, parse
from ha.corosync.model.keys import InvalidKey, is_address, node_prefixes, settings_of
from ha.corosync.model.settings import Settings
from ha.heartbeat.io.udp import is_own_address
from ha.root import Root
from ha.saved_text import ConfigError
from ha.whole_file import read_text

_EXAMPLE = {"totem.cluster_name": "debian", "nodelist.node.0.name": "node1", "nodelist.node.0.ring0_addr": "127.0.0.1"}
"""What Debian's package installs as corosync.conf."""
_CREATE = "ha cluster init --layer corosync"


class Conf:
    """The content of a corosync.conf."""

    def __init__(self, text: str, source: str) -> None:
        """Parse the text, which `source` names in errors. Raises CorosyncConfError."""
        self.text, self._source = text, source
        self._keys = cmap_keys(parse(text, source))
        self.values = {key: setting.value for key, setting in self._keys.items()}
        """The settings by their names in cmap."""

    @property
    def is_example(self) -> bool:
        """True for the one-node cluster that Debian installs."""
        return _EXAMPLE.items() <= self.values.items() and len(node_prefixes(self.values)) == 1

    def settings(self) -> Settings:
        """Return the settings with corosync's defaults. Raises CorosyncConfError."""
        try:
            return settings_of(self.values)
        except InvalidKey as error:
            section = error.key.rpartition(".")[0] + "."
            nearby = (setting for key, setting in self._keys.items() if key.startswith(section))
            setting = self._keys.get(error.key) or next(nearby, None)
            raise CorosyncConfError([f"{self._source}{f':{setting.line}' if setting else ''}: {error}"]) from error

    def find_node(self, host: str, *, is_exact: bool) -> str | None:
        """Return the name in the node list of this machine, whose host name is `host`. Raises CorosyncConfError.

        Unless `is_exact`, a domain on either name is ignored, and else the entry with a local address is taken.
        """
        names = [node.name for node in self.settings().nodes]
        if host in names or is_exact:
            return host if host in names else None
        addresses = (self.values.get(f"{prefix}ring0_addr", "") for prefix in node_prefixes(self.values))
        found = (
            [name for name in names if host.startswith(f"{name}.")]
            or [name for name in names if name.startswith(f"{host}.")]
            or [name for name, each in zip(names, addresses, strict=True) if is_address(each) and is_own_address(each)]
        )
        return found[0] if len(found) == 1 else None


def read(root: Root) -> Conf:
    """Read the node's corosync.conf. Raises CorosyncConfError with file and line, also if it is missing."""
    path = root.corosync_conf
    try:
        text = read_text(path, MAX_COROSYNC_CONF_BYTES)
    except FileNotFoundError as error:
        remedy = f"install corosync, then copy the file from another node, or run: {_CREATE}"
        raise CorosyncConfError([f"{path}: {error.strerror}: {remedy}"]) from error
    except OSError as error:
        raise CorosyncConfError([f"{path}: {error.strerror}"]) from error
    except ConfigError as error:
        raise CorosyncConfError([str(error)]) from error
    return Conf(text, str(path))


def load(root: Root) -> Settings:
    """Return the settings in the node's corosync.conf. Raises CorosyncConfError."""
    return read(root).settings()


def keys(root: Root) -> dict[str, str]:
    """Return the values in the node's corosync.conf by their names in cmap. Raises CorosyncConfError."""
    return read(root).values


def is_example(root: Root) -> bool:
    """Return True if the node's corosync.conf is Debian's example, and so describes no real cluster."""
    try:
        return read(root).is_example
    except CorosyncConfError:
        return False


def own_name(root: Root) -> str:
    """Return this node's name in the node list. Raises CorosyncConfError if the list lacks it, and RootError."""
    conf, host, nodeinfo = read(root), root.node_name(anew=True), root.config_dir / "nodeinfo"
    if name := conf.find_node(host, is_exact=nodeinfo.exists() or conf.is_example):
        return name
    if conf.is_example:
        problem = f"this is Debian's example, with node1 on 127.0.0.1: replace it, for example with: {_CREATE}"
    else:
        names = ", ".join(node.name for node in conf.settings().nodes)
        wrong = nodeinfo if nodeinfo.exists() else "the host name"
        problem = f"this node, {host!r}, is not in the node list ({names}): add it on every node, or correct {wrong}"
    raise CorosyncConfError([f"{root.corosync_conf}: {problem}"])
