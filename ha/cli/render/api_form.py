# SPDX-License-Identifier: GPL-2.0-or-later
"""The form of the tools' XML output, which follows the schemas of the Pacemaker release that is installed.

pcs validates the output against those schemas. Later ones require attributes that earlier ones forbid, so no single
form suits them all.

    Pacemaker   2.1.5   2.1.6   2.1.7   2.1.8   2.1.9 to 3.0.1   3.0.2 and 3.0.3
    API         2.25    2.30    2.32    2.37    2.38             2.42
"""

from __future__ import annotations

import os
import re
from enum import IntEnum
from typing import NamedTuple

SCHEMAS = "/usr/share/pacemaker"
OLDEST, NEWEST = 25, 42
"""The range of the versions 2.x whose form the tools know."""
_VERSIONED = re.compile(r"-2\.([0-9]+)\.rng$")


class Addition(IntEnum):
    """A part of the output. Its value is the x of the version 2.x that introduced it."""

    DAEMON_STATE = 26
    ORIGIN = 27
    MAINTENANCE = 28
    DESCRIPTION = 29
    TICKET_ATTRIBUTES = 35
    RESOURCE_SETTINGS = 37
    REMOVED = 41
    FENCING_NAMES = 42


class ApiForm(NamedTuple):
    minor: int = OLDEST
    is_pacemaker_3: bool = False
    """Pacemaker 3 has changed some values without a new version of the API."""

    @property
    def version(self) -> str:
        return f"2.{self.minor}"

    def has(self, addition: Addition) -> bool:
        return self.minor >= addition


def installed_form() -> ApiForm:
    """Return the form of the schemas in PCMK_schema_directory or SCHEMAS, or the oldest form if there are none.

    The result is not cached, because toolsd and `crm_mon --daemonize` outlive an upgrade of the schemas. HA_ROOT does
    not apply, because clients read the machine's own folder.
    """
    folder = os.environ.get("PCMK_schema_directory") or SCHEMAS
    try:
        names = os.listdir(f"{folder}/api")
    except OSError:  # then no client of this user can validate the output either
        return ApiForm()
    newest = max([OLDEST, *(int(match[1]) for match in map(_VERSIONED.search, names) if match)])
    return ApiForm(min(newest, NEWEST), is_pacemaker_3=os.path.exists(f"{folder}/resources-4.0.rng"))
