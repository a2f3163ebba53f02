# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd.cf and recoverymgrd.conf of a node."""

from __future__ import annotations

import sys

from msgspec.structs import replace

from ha.directives import ConfigError
from ha.rmd.io.accounts import find_account
from ha.rmd.io.mode import haresources_mode
from ha.rmd.model import Reset, Settings, read_rmd_cf
from ha.rmd.model.recoverymgrd import read_recoverymgrd_conf
from ha.root import Root
from ha.whole_file import config_text


def read_node_settings(root: Root) -> Settings:
    """rmd.cf alone. Raises ConfigError.

    Without a CRM a machine is rebooted where the file does not say how it is reset, as with Heartbeat 3.0.6, on
    which a peer that runs it counts. A node below a root directory is no machine.
    """
    path = root.config_dir / "rmd.cf"
    return read_rmd_cf(config_text(path), str(path), _default_reset(root))


def _default_reset(root: Root) -> Reset:
    return Reset.REBOOT if not root.prefix and haresources_mode(root) else Reset.NONE


def read_settings(root: Root, *, takeover: bool = False) -> Settings:
    """rmd.cf and recoverymgrd.conf; an absent file means the defaults. Raises ConfigError.

    In a takeover mistakes are only told, and the defaults hold: the node is worth more than its settings.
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
