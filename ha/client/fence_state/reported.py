# SPDX-License-Identifier: GPL-2.0-or-later
"""The fence devices as stonithd reads them, and what it reports that still holds for a changed configuration."""

from __future__ import annotations

import time

import msgspec
from lxml import etree
from lxml.etree import _Element as Element

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fence_state.reading import status as stonithd_status
from ha.root import Root
from ha.stonith.model.configuration import Configuration, ConfigurationError, parse_configuration
from ha.stonith.model.watchdog_reliance import why_no_peer_relies
from ha.stonith.msg import FencingStatus


def fencing_of(cib: Element) -> Configuration:
    """Return the devices and options as stonithd reads them. Raises ClientError."""
    section = cib.find("configuration")
    with ClientError.wrapping(ConfigurationError, Exit.DATA_ERROR, "the CIB cannot be used: "):
        return parse_configuration(etree.tostring(cib if section is None else section), int(time.time()))


def fencing_status(
    root: Root, rehearsed: Configuration, replaced: Configuration | None
) -> tuple[FencingStatus | None, list[str]]:
    """Return stonithd's status, and the assumptions. `replaced` is the live configuration, if a file is rehearsed."""
    if not rehearsed.options.enabled:
        return None, []
    try:
        status = stonithd_status(root)
    except ClientError as error:
        return None, [f"no test of a fence device has failed, although stonithd could not be asked: {error}"]
    if replaced is not None and _watchdog_settings(replaced) != _watchdog_settings(rehearsed):
        return msgspec.structs.replace(status, nodes=[], watchdogs={}), []  # the nodes report for the old settings
    return status, []


def _watchdog_settings(configuration: Configuration) -> tuple[int, frozenset[str]]:
    """Return the wait, and the nodes that the configuration leaves out of self-fencing."""
    wait_ms = configuration.options.watchdog_wait_ms
    nodes = configuration.targets if wait_ms else ()
    return wait_ms, frozenset(node for node in nodes if why_no_peer_relies(configuration, node, peers_have_quorum=True))
