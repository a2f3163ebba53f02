# SPDX-License-Identifier: GPL-2.0-or-later
"""heartbeat's data and formats: ha.cf, authkeys, media and packets."""

from ha.heartbeat.model.authkeys import AuthKeys, AuthKeysError
from ha.heartbeat.model.authkeys import parse as parse_authkeys
from ha.heartbeat.model.ha_cf import PROFILES, ApiAuth, HaCf, HaCfError, Respawn, Times
from ha.heartbeat.model.ha_cf_parser import parse
from ha.heartbeat.model.medium import Medium

__all__ = [
    "PROFILES",
    "ApiAuth",
    "AuthKeys",
    "AuthKeysError",
    "HaCf",
    "HaCfError",
    "Medium",
    "Respawn",
    "Times",
    "parse",
    "parse_authkeys",
]
