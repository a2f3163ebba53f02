# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out whether a node runs with a CRM or in haresources mode."""

from __future__ import annotations

import os

from ha.directives import FALSE_WORDS, Directive, directives
from ha.root import Root
from ha.saved_text import MAX_CONFIG_BYTES, ConfigError, decoded_with_raw_bytes


def haresources_mode(root: Root) -> bool:
    """Return True if the node has no CRM: haresources exists, and ha.cf does not enable the CRM, as in Heartbeat 3.0.6.

    Errors in ha.cf are ignored here, because the heartbeat worker reports them.
    """
    folder = f"{root.prefix}/etc/ha.d"
    if not os.path.isfile(f"{folder}/haresources") or not os.path.isfile(f"{folder}/ha.cf"):
        return False
    modes = [line.value.split()[0].lower() for line in ha_cf_directives(root) if line.name in ("crm", "pacemaker")]
    return not modes or modes[0] in FALSE_WORDS


def ha_cf_directives(root: Root) -> list[Directive]:
    """Return the lines of ha.cf that have a value, or none if it cannot be read: the heartbeat worker reports that."""
    path = f"{root.prefix}/etc/ha.d/ha.cf"
    try:
        with open(path, "rb") as file:
            text = decoded_with_raw_bytes(file.read(MAX_CONFIG_BYTES + 1), path)
        return [line for line in directives(text.encode(errors="replace").decode(), path) if line.value]
    except (OSError, ConfigError):
        return []
