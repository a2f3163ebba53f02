# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node must have to replace a server. The set-up and the resource drill send these records between nodes."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct


class Access(Struct, frozen=True):
    """Whom a server admits, apart from the agent's own role. A rule may contain a password, so none is ever shown."""

    rules: list[str] = []
    """The entries of pg_hba.conf, in order."""
    user_maps: list[str] = []
    """The entries of pg_ident.conf."""
    rejections: list[str] = []
    """Those of `rules` that reject clients."""
    places: dict[str, str] = {}
    """The file and the line of each entry."""

    def concealed(self, digest: Callable[[str], str]) -> Access:
        """Return the same with a digest in place of each entry."""
        rules, user_maps, rejections = ([*map(digest, each)] for each in (self.rules, self.user_maps, self.rejections))
        return Access(rules, user_maps, rejections, {digest(entry): place for entry, place in self.places.items()})


class Needs(Struct, frozen=True):
    """The software that a server needs. Each name has the databases that use it."""

    preloaded: list[str] = []
    libraries: dict[str, list[str]] = {}
    extensions: dict[str, list[str]] = {}
    locales: dict[str, list[str]] = {}
    collation_locales: dict[str, list[str]] = {}


class Lacks(Struct, frozen=True):
    """What the source needs, and a node does not have."""

    libraries: list[str] = []
    """Those that it preloads."""
    extensions: list[str] = []
    locales: list[str] = []
    tablespaces: list[str] = []
    """The folders that are in use, or that the user postgres cannot create."""
    wal_folder: bool = False
    function_libraries: list[str] = []
