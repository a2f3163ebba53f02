# SPDX-License-Identifier: GPL-2.0-or-later
"""Caches the agents' metadata in the run directory, so that `ha status` need not run an agent.

An entry is valid until the agent's file changes. Failures are cached too: a hanging agent would delay every call.
"""

from __future__ import annotations

import contextlib
import hashlib
from pathlib import Path

import msgspec

from ha.config.agent_files import AgentFiles
from ha.config.agent_metadata import Agent, AgentError
from ha.lib import whole_file
from ha.root import Root


class Entry(msgspec.Struct, frozen=True):
    stamp: str
    xml: str = ""
    error: str = ""


class CachedAgentFiles(AgentFiles):
    """Always writes the cache, and reads it only if `trusts_cache` is set. `retries` ignores the cached failures."""

    def __init__(self, root: Root, timeout_s: int, *, trusts_cache: bool, retries: bool = False) -> None:
        super().__init__(root, timeout_s)
        self._directory = root.run_dir / "agent-metadata"
        self._trusts_cache, self._retries = trusts_cache, retries

    def metadata_xml(self, agent: Agent) -> str:
        if agent.agent_class not in ("ocf", "stonith"):
            return super().metadata_xml(agent)  # generated without running anything
        path = self._directory / hashlib.sha256(str(agent).encode()).hexdigest()[:32]
        stamp = self._stamp(agent)
        entry = _load(path) if self._trusts_cache else None
        if entry is None or entry.stamp != stamp or (entry.error and self._retries):
            try:
                entry = Entry(stamp, xml=super().metadata_xml(agent))
            except AgentError as error:
                entry = Entry(stamp, error=str(error))
            self._store(path, entry)
        if entry.error:
            raise AgentError(entry.error)
        return entry.xml

    def _stamp(self, agent: Agent) -> str:
        path = self.path(agent)
        try:
            return "" if path is None else f"{path} {path.stat().st_ctime_ns}"
        except OSError:
            return ""  # running the agent reports the cause

    def _store(self, path: Path, entry: Entry) -> None:
        """Write a cache entry. Skip it if the run directory is missing or this user may not write there."""
        with contextlib.suppress(OSError):
            self._directory.mkdir(mode=0o755, exist_ok=True)
            if not self._directory.is_symlink():
                whole_file.replace(path, msgspec.json.encode(entry), mode=0o644, durable=False)


def _load(path: Path) -> Entry | None:
    try:
        return msgspec.json.decode(path.read_bytes(), type=Entry)
    except (OSError, msgspec.DecodeError):
        return None
