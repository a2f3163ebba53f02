# SPDX-License-Identifier: GPL-2.0-or-later
"""A resource's preflight: what a drill tests on every node that may run it. Only a drill reads these meta attributes.

No digest of an operation covers them, so a change restarts nothing.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping

from msgspec import Struct

from ha.cib.language.checks import CheckError, check_from
from ha.cib.language.meta_attribute import Topic
from ha.cib.language.meta_attributes import (
    RESOURCE_META,
    about,
)
from ha.cib.language.values import exact_milliseconds

ATTRIBUTES = {name.removeprefix("preflight-"): name for name in about(Topic.PREFLIGHT)}
"""The meta attribute for each key of `preflight` in YAML."""
DEFAULT_TIMEOUT_MS = RESOURCE_META["preflight-timeout"].default_ms
MAX_TIMEOUT_MS = 300_000
MAX_PATHS = 32
MAX_PATH_LENGTH = 1_024

_EXPECTED = {
    "command": "the name of an executable in /etc/ha.d/check.d, without a path or arguments",
    "same": f"1 to {MAX_PATHS} absolute paths of files or folders, without '..' or wildcards, such as /etc/nginx",
    "timeout": "a duration from 1ms to 5min, such as 30s",
}


class PreflightError(ValueError):
    """A preflight is invalid. `key` is the key of ATTRIBUTES that has the mistake."""

    def __init__(self, key: str, text: str) -> None:
        super().__init__(text)
        self.key = key


class Preflight(Struct, frozen=True, omit_defaults=True):
    command: str = ""
    """The name of a program in /etc/ha.d/check.d."""
    same: tuple[str, ...] = ()
    """The files and folders that must be equal on all nodes."""
    timeout_ms: int = DEFAULT_TIMEOUT_MS


def read_preflight(meta: Mapping[str, str]) -> Preflight:
    """Return the preflight that a resource's meta attributes define. Raises PreflightError.

    An empty value counts as absent. `preflight-same` separates its paths by spaces, with quotes as in a shell.
    """
    values = {key: meta[name] for key, name in ATTRIBUTES.items() if meta.get(name)}
    return preflight_from(values) if values else Preflight()


def preflight_from(values: Mapping[str, str]) -> Preflight:
    """Return the preflight for values by the keys of ATTRIBUTES. Raises PreflightError."""
    for key, value in values.items():
        if not _is_valid(key, value):
            raise PreflightError(key, f"invalid {ATTRIBUTES[key]} {value[:100]!r}: expected {_EXPECTED[key]}")
    if "command" not in values and ("timeout" in values or "same" not in values):
        key, needed = ("timeout", "command for its timeout") if "timeout" in values else ("command", "command or same")
        raise PreflightError(key, f"a preflight needs {needed}")
    timeout_ms = exact_milliseconds(values.get("timeout", "")) or DEFAULT_TIMEOUT_MS
    return Preflight(values.get("command", ""), tuple(shlex.split(values.get("same", ""))), timeout_ms)


def _is_valid(key: str, value: str) -> bool:
    if key == "timeout":
        return 0 < (exact_milliseconds(value) or 0) <= MAX_TIMEOUT_MS
    try:
        if key == "command":
            return bool(check_from({"command": value}))
        paths = shlex.split(value)
    except (CheckError, ValueError):
        return False
    return 0 < len(paths) <= MAX_PATHS and all(map(_is_path, paths))


def _is_path(path: str) -> bool:
    if not path.isprintable() or len(path) > MAX_PATH_LENGTH or any(mark in path for mark in ("*", "?", ",/")):
        return False
    return path.startswith("/") and not path.endswith(",") and path.strip("/.") != "" and ".." not in path.split("/")
