# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a node has a CRM. `ha status` asks that too, so nothing dear is imported here."""

from __future__ import annotations

import os

from ha.directives import FALSE_WORDS, Directive, directives
from ha.root import Root
from ha.saved_text import MAX_CONFIG_BYTES, ConfigError, decoded_with_raw_bytes


def haresources_mode(root: Root) -> bool:
    """No CRM: there is a haresources file, and ha.cf turns the CRM off or does not name it, as in Heartbeat 3.0.6.

    A mistake in ha.cf is told by the heartbeat worker. Nothing is read but the one directive.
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
