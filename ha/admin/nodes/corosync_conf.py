# SPDX-License-Identifier: GPL-2.0-or-later
"""Changes one node in a valid corosync.conf, and the quorum options that depend on the number of nodes.

Pure functions. All other lines stay as they are. Source: votequorum(5), corosync-qdevice(8).
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from ha.corosync.io.conf import Conf
from ha.corosync.model.conf import Section, parse
from ha.corosync.model.host import Host
from ha.corosync.model.keys import number_of
from ha.corosync.model.settings import Settings

RING = re.compile(r"(?:.*\.)?ring([0-9]+)_addr")


def with_node(data: bytes, host: Host, name: str, node_id: int, addresses: Sequence[str] | None) -> bytes:
    """Return the file with these addresses for the node, which is added if it is new. None removes the node."""
    file, before = _File(data, host), _conf(data, host)
    links = links_of(before)
    if addresses is None:
        if entry := file.entry(node_id):
            file.replace(entry.line, entry.end_line, [])
    else:
        if file.entry(node_id) is None:
            file.add_entry(name, node_id)
        rings = dict(zip(links, addresses, strict=bool(addresses)))
        is_named = any((each.node_id, each.naming) == (node_id, "listed") for each in before.settings().nodes)
        file.set_in_entry(node_id, "nodeid", str(node_id))  # an address may have stood for the id, or for the name
        if not is_named or not file.required_entry(node_id).get("name"):
            file.set_in_entry(node_id, "name", name)
        for link in links:
            file.set_in_entry(node_id, f"ring{link}_addr", rings.get(link))
    after = _conf(file.data, host).settings()
    if len(after.nodes) != len(before.settings().nodes):
        _adjust_quorum(file, before, after)
    return file.data


def links_of(conf: Conf) -> list[int]:
    return sorted({int(found[1]) for found in map(RING.fullmatch, conf.values) if found})


def _conf(data: bytes, host: Host) -> Conf:
    return Conf(data, "corosync.conf", host)


def _adjust_quorum(file: _File, before: Conf, after: Settings) -> None:
    keys, former = before.values, before.settings()
    has_arbiter = after.device is not None or number_of(keys, "quorum.auto_tie_breaker") != 0
    is_pair = list(after.votes().values()) == [1, 1] and not has_arbiter
    file.set(("quorum",), "two_node", "1" if is_pair else None)
    more = sum(after.votes().values()) - sum(former.votes().values())
    # With lms, any one node has quorum with the device. At 0 votes, corosync would lose quorum during the reload.
    is_lms = keys.get("quorum.device.net.algorithm") == "lms"
    if former.device is not None and is_lms and former.device.votes == max(1, len(former.nodes) - 1):
        votes = max(1, len(after.nodes) - 1)
        if "quorum.device.votes" in keys or len(after.nodes) == 1:
            file.set(("quorum", "device"), "votes", str(votes))
        more += votes - former.device.votes
    if expected := number_of(keys, "quorum.expected_votes"):
        file.set(("quorum",), "expected_votes", str(expected + more) if len(after.nodes) > 1 else None)


class _File:
    """The lines of the file, which are parsed again after each change."""

    def __init__(self, data: bytes, host: Host) -> None:
        self._lines, self._host = data.split(b"\n"), host

    @property
    def data(self) -> bytes:
        return b"\n".join(self._lines)

    @property
    def root(self) -> Section:
        return parse(self.data, "corosync.conf", self._host)

    def _entries(self) -> list[Section]:
        return [each for each in self.root.merged("nodelist").all("node") if each.settings]

    def entry(self, node_id: int) -> Section | None:
        nodes = _conf(self.data, self._host).settings().nodes
        return next((x for x, node in zip(self._entries(), nodes, strict=True) if node.node_id == node_id), None)

    def required_entry(self, node_id: int) -> Section:
        entry = self.entry(node_id)
        assert entry is not None, node_id
        return entry

    def add_entry(self, name: str, node_id: int) -> None:
        last = self._entries()[-1]
        outer, inner = self._indent(last.line), self._inner_indent(last)
        lines = [f"{outer}node {{", f"{inner}name: {name}", f"{inner}nodeid: {node_id}", f"{outer}}}"]
        self.replace(last.end_line + 1, last.end_line, lines)

    def set_in_entry(self, node_id: int, key: str, value: str | None) -> None:
        self._set([self.required_entry(node_id)], key, value)

    def set(self, path: Sequence[str], key: str, value: str | None) -> None:
        """Set a key, or remove it with None. The file may open a section more than once."""
        sections = [self.root]
        for name in path:
            sections = [inner for outer in sections for inner in outer.all(name)]
        self._set(sections, key, value)

    def _set(self, sections: Sequence[Section], key: str, value: str | None) -> None:
        values = [each.get(key) for each in sections if key in each.settings]
        if not sections or (values[-1] if values else None) == value:
            return
        places = [item.line for each in sections for name, item in each.items if name == key]
        if value is not None:
            at = places[-1] + 1 if places else sections[-1].end_line
            self.replace(at, at - 1, [f"{self._inner_indent(sections[-1])}{key}: {value}"])
        for place in reversed(places):
            self.replace(place, place, [])

    def replace(self, first: int, last: int, lines: Sequence[str]) -> None:
        """Put these lines in the place of the lines with the numbers `first` to `last`."""
        end = b"\r" if self._lines[0].endswith(b"\r") else b""
        self._lines[first - 1 : last] = [each.encode() + end for each in lines]

    def _indent(self, number: int) -> str:
        line = self._lines[number - 1]
        return line[: len(line) - len(line.lstrip(b" \t"))].decode()

    def _inner_indent(self, section: Section) -> str:
        return self._indent(section.items[0][1].line) if section.items else f"{self._indent(section.line)}    "
