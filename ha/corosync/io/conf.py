# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads a node's corosync.conf, and finds the node in it. corosync need not run, nor be installed.

A file that corosync can read means what it means to corosync. Any other is read leniently, because corosync may still
run with an earlier version of it, and `Conf.mistakes` has what corosync refuses.
"""

from __future__ import annotations

from ha.corosync.io import saved_settings
from ha.corosync.io.host import ThisHost
from ha.corosync.model import conf as syntax
from ha.corosync.model.conf import MAX_COROSYNC_CONF_BYTES, CorosyncConfError, Section
from ha.corosync.model.database import Database
from ha.corosync.model.host import Host
from ha.corosync.model.keys import InvalidKey, Keys, node_prefixes, settings_of
from ha.corosync.model.local_node import local_entry
from ha.corosync.model.names import with_names
from ha.corosync.model.settings import Node, Settings
from ha.lib.errors import Error
from ha.lib.saved_text import ConfigError, decoded_with_raw_bytes
from ha.root import Root

_EXAMPLE = {"totem.cluster_name": "debian", "nodelist.node.0.name": "node1", "nodelist.node.0.ring0_addr": "127.0.0.1"}
"""What Debian's package installs as corosync.conf."""
_CREATE = "ha cluster init NAME --layer corosync --node NAME=ADDRESS ..."


class Conf:
    """The content of a corosync.conf."""

    def __init__(self, content: str | bytes, source: str, host: Host | None = None) -> None:
        """Parse the content, which `source` names in errors. Raises CorosyncConfError."""
        data = content.encode(errors="replace") if isinstance(content, str) else content
        self._source, self.host = source, host or ThisHost()
        self.mistakes: tuple[str, ...] = ()
        """What corosync refuses in the syntax and in single values, as "FILE:LINE: TEXT"."""
        self.text, database = data.decode(errors="replace"), None
        try:
            database = self._checked(syntax.parse(data, source, self.host))
        except CorosyncConfError as error:
            self.mistakes = error.problems
        if (database is None or not database.keys) and (fault := syntax.encoding_fault(data)):
            self.mistakes = (f"{source}:1: {fault}",)
        if database is None or self.mistakes:
            self.text = _saved_text(data, source)
            database = Database(syntax.parse_leniently(self.text, source), self.host)
        self._keys = database.keys
        self.values = {key: setting.value for key, setting in self._keys.items()}
        """The settings by their names in cmap."""

    def _checked(self, root: Section) -> Database:
        database = Database(root, self.host)
        if database.problems:
            raise CorosyncConfError(f"{self._source}:{line}: {text}" for line, text in sorted(database.problems))
        return database

    @property
    def is_example(self) -> bool:
        return describes_example(self.values)

    def place_of(self, key: str) -> str:
        """Return "FILE:LINE" of a key, or else of its neighbours, or else "FILE"."""
        section = key.rpartition(".")[0] + "."
        nearby = (setting for other, setting in self._keys.items() if other.startswith(section))
        setting = self._keys.get(key) or next(nearby, None)
        return f"{self._source}:{setting.line}" if setting else self._source

    def settings(self) -> Settings:
        """Return the settings with corosync's defaults. Raises CorosyncConfError."""
        try:
            return settings_of(self.values, self.host)
        except InvalidKey as error:
            raise CorosyncConfError([f"{self.place_of(error.key)}: {error}"]) from error

    def find_node(self, name: str, *, is_exact: bool) -> str | None:
        """Return the node name of this machine, whose host name is `name`. Raises CorosyncConfError."""
        node = self.find_entry(name, is_exact=is_exact)
        return None if node is None else node.name if node.naming == "listed" else name

    def find_entry(self, name: str, *, is_exact: bool) -> Node | None:
        """Return this machine's entry in the node list. With `is_exact`, it must have this name or none."""
        entries = dict(zip(node_prefixes(self.values), self.settings().nodes, strict=True))
        if listed := [node for node in entries.values() if (node.name, node.naming) == (name, "listed")]:
            return listed[0]
        if is_exact and all(node.naming == "listed" for node in entries.values()):
            return None
        node = entries.get(local_entry(self.values, name, self.host, ignores_case=True) or "")
        return None if node is None or (is_exact and node.naming == "listed") else node


def describes_example(keys: Keys) -> bool:
    """Return True for the one-node cluster that Debian installs."""
    return _EXAMPLE.items() <= keys.items() and len(node_prefixes(keys)) == 1


def _saved_text(data: bytes, source: str) -> str:
    try:
        text = decoded_with_raw_bytes(data, source, MAX_COROSYNC_CONF_BYTES)
    except ConfigError as error:
        raise CorosyncConfError([str(error)]) from error
    return text.encode(errors="surrogateescape").decode(errors="replace")


def read(root: Root) -> Conf:
    """Read the node's corosync.conf. Raises CorosyncConfError with file and line, also if it is missing."""
    path = root.corosync_conf
    try:
        with open(path, "rb") as file:
            data = file.read(MAX_COROSYNC_CONF_BYTES + 1)
    except FileNotFoundError as error:
        remedy = f"install corosync, then copy the file from another node, or run: {_CREATE}"
        raise CorosyncConfError([Error(f"{path}: {error.strerror}: ", remedy)]) from error
    except OSError as error:
        raise CorosyncConfError([f"{path}: {error.strerror}"]) from error
    return Conf(data, str(path), ThisHost(root.prefix))


def load(root: Root) -> Settings:
    """Return the settings in the node's corosync.conf, with the names that it has learned. Raises CorosyncConfError."""
    conf = read(root)
    settings = conf.settings()
    if all(node.naming == "listed" for node in settings.nodes):
        return settings
    name, saved = root.node_name(), saved_settings.load(root)
    remembered = with_names(settings, {}, saved)
    own = None if name in remembered.votes() else conf.find_entry(name, is_exact=True)
    return remembered if own is None else with_names(settings, {own.node_id: name}, saved)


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
    """Return this node's name by corosync.conf. Raises CorosyncConfError if the node list lacks it, and RootError."""
    conf, host, nodeinfo = read(root), root.node_name(anew=True), root.config_dir / "nodeinfo"
    if name := conf.find_node(host, is_exact=nodeinfo.exists() or conf.is_example):
        return name
    if conf.is_example:
        text, remedy = "this is Debian's example, with node1 on 127.0.0.1", f"replace it, for example with: {_CREATE}"
    else:
        names = ", ".join(node.name for node in conf.settings().nodes)
        wrong = nodeinfo if nodeinfo.exists() else "the host name"
        text = f"this node, {host!r}, is not in the node list ({names})"
        remedy = f"add it on every node, or correct {wrong}"
    raise CorosyncConfError([Error(f"{root.corosync_conf}: {text}: ", remedy)])
