# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the files that a node's settings name, such as the tie-breaker's credentials.

The functions take the content of the node's files by path. Invalid settings name nothing, because a node with a
mistake in them must still be read when its cluster is destroyed.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import PurePosixPath

from ha.admin.node_copy.places import COROSYNC_CONF, ENVIRONMENT_FILES, HA_CF, MGMTD_CF, WEB_FOLDER
from ha.corosync.io.conf import Conf
from ha.heartbeat.model.ha_cf import HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.lib.directives import directives
from ha.lib.environment.files import parse_file
from ha.lib.environment.settings import KEY_LOCATION, value_of
from ha.lib.saved_text import ConfigError, decoded

DEFAULT_WEB_FILES = (f"{WEB_FOLDER}/certificate.pem", f"{WEB_FOLDER}/key.pem")


def named_files(files: Mapping[str, bytes]) -> list[str]:
    """Return the absolute paths in the settings that lead to a file which the node needs."""
    return [*shared_files(files), *web_files(files)]


def shared_files(files: Mapping[str, bytes]) -> list[str]:
    """Return those of `named_files` that are the same on all nodes."""
    return _plain([value_of(variables(files), KEY_LOCATION), *_of_ha_cf(files), _corosync_key(files)])


def web_files(files: Mapping[str, bytes]) -> list[str]:
    """Return the certificate and the key that mgmtd.cf names, in this order."""
    settings = mgmtd_settings(files)
    return _plain([settings.get("certificate", ""), settings.get("key", "")])


def is_among(path: str, names: list[str]) -> bool:
    """Return True if one of the names is this path, possibly below the root directory of the node."""
    return any(name.endswith(path) for name in names)


def mgmtd_settings(files: Mapping[str, bytes]) -> dict[str, str]:
    try:
        lines = directives(decoded(files.get(MGMTD_CF, b""), MGMTD_CF), MGMTD_CF)
        return {line.name.lower(): line.value for line in lines}
    except ConfigError:
        return {}


def variables(files: Mapping[str, bytes]) -> dict[str, str]:
    """Return what the environment files set."""
    found: dict[str, str] = {}
    for path in ENVIRONMENT_FILES:
        try:
            parsed = parse_file(files.get(path, b""), path)
        except ConfigError:
            continue
        found |= {each.name: each.value for each in parsed.assignments}
    return found


def _of_ha_cf(files: Mapping[str, bytes]) -> list[str]:
    try:
        ha_cf = parse(decoded(files.get(HA_CF, b""), HA_CF), HA_CF)
    except (ConfigError, HaCfError):
        return []
    names = [host.parameters for host in ha_cf.stonith_hosts if host.is_file]
    if arbiter := ha_cf.tie_breaker:
        names += [arbiter.credentials, arbiter.ca, arbiter.cert, arbiter.cert_key]
    return names


def _corosync_key(files: Mapping[str, bytes]) -> str:
    if COROSYNC_CONF not in files:
        return ""
    try:
        return Conf(files[COROSYNC_CONF], COROSYNC_CONF).values.get("totem.keyfile", "")
    except ConfigError:
        return ""


def _plain(names: list[str]) -> list[str]:
    paths = map(PurePosixPath, names)
    return [str(path) for path in paths if path.is_absolute() and ".." not in path.parts]
