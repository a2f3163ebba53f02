# SPDX-License-Identifier: GPL-2.0-or-later
"""The files and folders that a node needs. docs/reference/files.md has the same list for operators."""

from __future__ import annotations

import shutil
from enum import Enum, auto
from pathlib import Path

from msgspec import Struct

from ha.admin.kit.programs import execute
from ha.heartbeat.io import cut_keys
from ha.heartbeat.model.hostcache import DELHOSTCACHE, HOSTCACHE
from ha.lib.environment.files import OWN_FILES, PACEMAKER_FILES, SBD_FILES
from ha.rmd.io.mode import ClusterLayer
from ha.root import Root
from ha.runner.secrets import secrets_dir

_MACHINE = Root("")
HA_CF, AUTHKEYS = str(_MACHINE.ha_cf), str(_MACHINE.authkeys)
COROSYNC_CONF, COROSYNC_KEY = str(_MACHINE.corosync_conf), str(_MACHINE.corosync_authkey)
NODEINFO, MGMTD_CF = "/etc/ha.d/nodeinfo", "/etc/ha.d/mgmtd.cf"
WEB_FOLDER = "/etc/ha.d/mgmtd"
SECRETS = str(secrets_dir(_MACHINE))
CUT_KEYS = str(_MACHINE.state("heartbeat") / cut_keys.RECORD)
ENVIRONMENT_FILES = (*PACEMAKER_FILES, *SBD_FILES, *OWN_FILES)
"""A later one overrides an earlier one."""
_INSTALLED = ("/etc/ha.d", "/etc/ha.d/check.d", "/etc/ha.d/shellfuncs", "/var/lib/heartbeat")
"""What an installation has, even if no package manager lists it."""


class Kind(Enum):
    SETTINGS = auto()
    KEY = auto()
    """A node that gets a newer one does not keep the former."""
    OWN = auto()
    """It identifies the node, or is its state. No other node gets it."""
    OF_ANOTHER_PROGRAM = auto()
    """Settings that stay when the cluster is removed."""


class Place(Struct, frozen=True):
    """A file, or a folder with all that it contains."""

    path: str
    kind: Kind
    is_for_corosync: bool = False


PLACES = (
    Place(str(_MACHINE.config_dir), Kind.SETTINGS),
    Place(AUTHKEYS, Kind.KEY),
    Place(NODEINFO, Kind.OWN),
    Place(WEB_FOLDER, Kind.OWN),
    *(Place(path, Kind.SETTINGS) for path in OWN_FILES),
    Place("/etc/pacemaker/authkey", Kind.KEY),
    Place(SECRETS, Kind.KEY),
    *(Place(str(_MACHINE.state("heartbeat") / name), Kind.OWN) for name in (HOSTCACHE, DELHOSTCACHE)),
    Place(CUT_KEYS, Kind.OWN),
    *(Place(path, Kind.OF_ANOTHER_PROGRAM) for path in (*PACEMAKER_FILES, *SBD_FILES)),
    Place(COROSYNC_CONF, Kind.SETTINGS, is_for_corosync=True),
    Place(COROSYNC_KEY, Kind.KEY, is_for_corosync=True),
    Place("/etc/corosync/qdevice", Kind.KEY, is_for_corosync=True),
    Place("/etc/corosync/uidgid.d", Kind.SETTINGS, is_for_corosync=True),
)
"""A place inside a folder comes after that folder."""


def places_of(layer: ClusterLayer) -> list[Place]:
    return [place for place in PLACES if layer == "corosync" or not place.is_for_corosync]


def kind_of(path: str) -> Kind | None:
    """Return None for a file in none of the places, such as a certificate that a setting names."""
    return next((place.kind for place in reversed(PLACES) if f"{path}/".startswith(f"{place.path}/")), None)


def packaged(root: Root) -> set[Path]:
    """Return what packages have installed in the cluster's folders, such as the scripts of resource-agents."""
    folders = ("/etc/ha.d", "/var/lib/heartbeat", "/etc/corosync/qdevice", "/etc/corosync/uidgid.d")
    listed: list[str] = []
    for command in (["dpkg-query", "--search", *(f"{each}*" for each in folders)], ["rpm", "--query", "-al"]):
        if not root.prefix and shutil.which(command[0]):
            output = execute(*command).stdout  # fails if a folder is unlisted
            listed += [line.rpartition(": ")[2] for line in output.splitlines()]
    found = {root.path(each) for each in (*_INSTALLED, *listed) if each.startswith(folders)}
    return found - {root.ha_cf, root.authkeys}
