# SPDX-License-Identifier: GPL-2.0-or-later
"""What the cluster manager knows about its own two database agents, and about their records in the CIB."""

from __future__ import annotations

from lxml.etree import _Element as Element

POSTGRESQL = ("PostgreSQL", "ocf", "heartbeat")
MARIADB = ("MariaDBReplication", "ocf", "heartbeat")
AGENTS = (POSTGRESQL, MARIADB)
"""Each as its type, class and provider."""
NEEDS_PRIMARY_SCORE = -1
"""The promotion score of a sound replica that can take over only while the former primary's server still answers."""


def is_sole_copy_mark(name: str | None) -> bool:
    """Return True for the node attribute that marks a PostgreSQL server as the only one with the latest writes."""
    return name is not None and name.endswith("-sole-copy")


def is_replication_attribute(name: str | None) -> bool:
    """Return True for a node attribute that records how current a server's data is: that mark, or that of pgsql."""
    return is_sole_copy_mark(name) or (name is not None and name.endswith("-data-status"))


def is_replication_option(name: str | None) -> bool:
    """Return True for the cluster option in which the stock agents redis, mysql and mariadb record their primary."""
    return name is not None and name.endswith("_REPL_INFO")


def sole_copy_marks(configuration: Element) -> set[tuple[str, str]]:
    """Return the node and the attribute's name of each mark of a sole copy."""
    return {
        (node.get("uname", ""), pair.get("name", ""))
        for node in configuration.iterfind("nodes/node")
        for pair in node.iterfind("instance_attributes/nvpair[@value='true']")
        if is_sole_copy_mark(pair.get("name"))
    }
