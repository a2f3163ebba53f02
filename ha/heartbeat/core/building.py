# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds heartbeat's core from its settings."""

from __future__ import annotations

from ha.heartbeat.core.heartbeat import Heartbeat
from ha.heartbeat.model.authkeys import AuthKeys
from ha.heartbeat.model.ha_cf import HaCf
from ha.lib.machine import Machine


def build(
    *, node: str, ha_cf: HaCf, keys: AuthKeys, boot_id: str, pair_id: str = "", watch_keys: bool = False
) -> Machine:
    """Create the heartbeat machine of `node`.

    `boot_id` changes only when the machine boots. `pair_id` changes when rmd is started, but not when rmd and apphbd
    replace each other. While it is unchanged, this node was never absent for longer than a worker's restart.

    With `watch_keys`, the machine asks the shell to report changes of authkeys and ha.cf.
    """
    return Heartbeat(node, ha_cf, keys, boot_id, pair_id, watch_keys)
