# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds what `corosync -t` would refuse on this node, without running it: that needs root, and creates log files."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from ha.corosync.io.conf import Conf
from ha.corosync.model import links, validation
from ha.corosync.model.conf import MAX_COROSYNC_CONF_BYTES, CorosyncConfError, encoding_fault, parse
from ha.corosync.model.database import uidgid_problems
from ha.corosync.model.host import Host
from ha.corosync.model.keys import node_prefixes
from ha.corosync.model.local_node import local_entry
from ha.root import Root


def in_conf(conf: Conf) -> list[str]:
    """Return the mistakes in corosync.conf that can be found without the network."""
    return list(conf.mistakes) or _placed(conf, validation.problems(conf.values, conf.host))


def in_uidgid(root: Root, conf: Conf) -> Iterator[str]:
    for path in sorted(filter(os.path.isfile, (root.corosync_conf.parent / "uidgid.d").glob("*"))):
        yield from (f"{each} (this file is part of corosync.conf)" for each in _in_uidgid_file(path, conf.host))


def in_links(root: Root, conf: Conf) -> list[str]:
    """Return the mistakes in nodes and links, for a file without others. This resolves host names."""
    keys, name = conf.values, os.uname().nodename
    if root.prefix and (own := conf.find_entry(root.node_name(), is_exact=True)):  # nodeinfo stands for the host name
        local: str | None = node_prefixes(keys)[conf.settings().nodes.index(own)]
    else:
        local = local_entry(keys, name, conf.host)
    if local is None:
        problem = f"no `name` or `ring0_addr` in the node list is this host's name, {name!r}, or one of its addresses"
        return _placed(conf, [("nodelist.", problem)])
    return _placed(conf, links.problems(keys, local, conf.host))


def _placed(conf: Conf, problems: Iterable[validation.Problem]) -> list[str]:
    return [f"{conf.place_of(key)}: {text}" for key, text in problems]


def _in_uidgid_file(path: Path, host: Host) -> Iterator[str]:
    try:
        with open(path, "rb") as file:
            data = file.read(MAX_COROSYNC_CONF_BYTES + 1)
    except OSError:
        return  # corosync skips a file that it cannot open
    try:
        found = [f"{path}:{line}: {text}" for line, text in uidgid_problems(parse(data, str(path), host), host)]
    except CorosyncConfError as error:
        found = list(error.problems)
    fault = encoding_fault(data)
    yield from [f"{path}:1: {fault}"] if found and fault else found
