# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads and validates the configuration of haresources mode."""

from __future__ import annotations

import os
from collections.abc import Collection

from ha.haresources.model.execution import FenceDevice
from ha.haresources.model.haresources import MAX_HARESOURCES_BYTES, Haresources, HaresourcesError, parse
from ha.haresources.model.settings import Settings
from ha.heartbeat.model.ha_cf import HaCf
from ha.lib.directives import ConfigError
from ha.lib.whole_file import read_text
from ha.rmd.io.configuration import read_node_settings
from ha.rmd.model import Reset
from ha.rmd.msg import PAIR_VARIABLE
from ha.root import Root


def load_haresources(root: Root, nodes: Collection[str] = ()) -> Haresources:
    """Read and parse this node's haresources file. Raises HaresourcesError if it is invalid or missing."""
    path = root.config_dir / "haresources"
    try:
        return parse(read_text(path, MAX_HARESOURCES_BYTES), str(path), nodes)
    except OSError as error:
        raise HaresourcesError((f"{path}: {error.strerror}",)) from error
    except ConfigError as error:
        raise HaresourcesError((str(error),)) from error


def settings_of(root: Root, ha_cf: HaCf, haresources: Haresources) -> Settings:
    """Return the core's settings. Raises HaresourcesError with every reason why this ha.cf does not allow the mode."""
    node, where = root.node_name(), str(root.ha_cf)
    problems = []
    if len(ha_cf.nodes) != 2 or node not in ha_cf.nodes:
        problems.append(f"{where}: haresources mode needs exactly two nodes, including this one ({node}); found "
            f"{', '.join(ha_cf.nodes) or 'none'}")  # fmt: skip
    if ha_cf.autojoin != "none":
        problems.append(f"{where}: autojoin cannot be used without a CRM")
    if ha_cf.auto_failback == "legacy":
        problems.append(f"{where}: auto_failback legacy (also when it is not given) is not supported: write "
                        "`auto_failback on` or `auto_failback off`, the same on both nodes")  # fmt: skip
    for group in haresources.groups:
        if group.node not in ha_cf.nodes:
            problems.append(f"{root.config_dir / 'haresources'}:{group.line}: node {group.node} is not listed in ha.cf")
    try:
        resets = read_node_settings(root).reset is not Reset.NONE
    except ConfigError as error:
        problems.append(str(error))
    if problems:
        raise HaresourcesError(tuple(problems))
    devices = tuple(
        FenceDevice(device.host, device.plugin, device.parameters, device.is_file)
        for device in ha_cf.stonith_hosts if device.host in ("*", node)
    )  # fmt: skip
    return Settings(
        node=node,
        peer=next(name for name in ha_cf.nodes if name != node),
        haresources=haresources,
        boot_id=root.boot_id(),
        auto_failback=ha_cf.auto_failback == "on",
        devices=devices,
        unfenced_takeover_ms=ha_cf.unfenced_takeover_ms,
        resets=resets,
        pair_id=os.environ.get(PAIR_VARIABLE, ""),
    )
