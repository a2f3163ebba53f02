# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads a node's rmd.cf and recoverymgrd.conf."""

from __future__ import annotations

import sys

from msgspec.structs import replace

from ha.lib.directives import ConfigError
from ha.lib.whole_file import config_text
from ha.rmd.io.accounts import find_account
from ha.rmd.io.mode import haresources_mode
from ha.rmd.model import STALL_TIMEOUT_MS, Reset, Settings, read_rmd_cf
from ha.rmd.model.recoverymgrd import read_recoverymgrd_conf
from ha.root import Root


def read_node_settings(root: Root) -> Settings:
    """Read rmd.cf only. Raises ConfigError.

    Without a CRM the default reset method is a reboot, as in Heartbeat 3.0.6, because a peer with that version relies
    on it. This does not apply to a node with its own root directory.
    """
    path = root.config_dir / "rmd.cf"
    return read_rmd_cf(config_text(path), str(path), _default_reset(root))


def stall_timeout_ms(root: Root) -> int:
    """Return rmd.cf's `stall_timeout_ms` for a worker, which must start even if the file has become invalid."""
    path = root.config_dir / "rmd.cf"
    try:
        return read_rmd_cf(config_text(path), str(path)).stall_timeout_ms
    except ConfigError as error:
        print(f"using the default stall_timeout_ms: {error}", file=sys.stderr)
        return STALL_TIMEOUT_MS


def _default_reset(root: Root) -> Reset:
    return Reset.REBOOT if not root.prefix and haresources_mode(root) else Reset.NONE


def read_settings(root: Root, *, takeover: bool = False) -> Settings:
    """Read rmd.cf and recoverymgrd.conf. A missing file gives the defaults. Raises ConfigError.

    In a takeover, errors are only printed and the defaults apply, so that the node keeps running.
    """
    try:
        settings = read_node_settings(root)
    except ConfigError as error:
        if not takeover:
            raise
        print(f"rmd: using the default settings: {error}", file=sys.stderr)
        settings = read_rmd_cf("", "", _default_reset(root))
    recoveries = root.config_dir / "recoverymgrd.conf"
    try:
        stanzas = read_recoverymgrd_conf(config_text(recoveries), str(recoveries))
        return replace(settings, recoveries=tuple(map(find_account, stanzas)))
    except ConfigError as error:
        if not takeover:
            raise
        print(f"rmd: recovery of applications is disabled: {error}", file=sys.stderr)
        return settings
