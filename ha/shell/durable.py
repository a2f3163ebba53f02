# SPDX-License-Identifier: GPL-2.0-or-later
"""The durable data of a worker: one file per name in the worker's directory, safe against power cuts."""

from __future__ import annotations

from functools import partial
from pathlib import Path

from ha import whole_file
from ha.ipc.limits import MAX_PERSISTED_BYTES
from ha.ipc.log_limits import Trouble
from ha.machine import Keep, Persist
from ha.shell import pair_file
from ha.shell.loop import Loop
from ha.shell.pair_file import PairFile

MAX_PAIR_BYTES = 5 * MAX_PERSISTED_BYTES
"""The size limit of a pair file: two slots, each with space for twice the data."""

KEEP_RETRY_MS = 1_000
"""The delay before a failed Keep is retried."""


class DurableError(RuntimeError):
    """The state of an earlier run cannot be read. The message names the file."""


def load(folder: Path, *, is_owner: bool = True) -> dict[str, bytes]:
    """Return all persisted data, sorted by name. A missing directory counts as empty. Raises DurableError, OSError.

    The folder's owner also removes the files that a crash has left half written.
    """
    if not whole_file.exists(folder) or not folder.is_dir():
        return {}
    state: dict[str, bytes] = {}
    for path in sorted(folder.iterdir()):
        if path.name.endswith(whole_file.SUFFIX):
            if is_owner:
                path.unlink()
            continue
        if not whole_file.exists(path) or not path.is_file():
            continue
        is_pair = path.name.endswith(pair_file.SUFFIX)
        limit = MAX_PAIR_BYTES if is_pair else MAX_PERSISTED_BYTES
        if path.stat().st_size > limit:
            raise DurableError(f"{path}: invalid state file: larger than {limit} bytes")
        data = path.read_bytes()
        state[path.name.removesuffix(pair_file.SUFFIX)] = pair_file.read(data)[1] if is_pair else data
    return state


class Store:
    """Writes the files of Persist effects, one at a time."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._pairs: dict[str, PairFile] = {}

    def save(self, effect: Persist) -> None:
        """Write the data, and return when it is on stable storage. Raises OSError."""
        name, data = effect.name, effect.data
        assert "/" not in name and not name.endswith((whole_file.SUFFIX, pair_file.SUFFIX)), name
        assert len(data) <= MAX_PERSISTED_BYTES, f"{name}: {len(data)} bytes would not be read back"
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        if effect.plain:
            whole_file.replace(self._folder / name, data)
            return
        if name not in self._pairs:
            self._pairs[name] = PairFile(self._folder / f"{name}{pair_file.SUFFIX}")
        self._pairs[name].write(data)


class Keeper:
    """Writes the files of Keep effects in the background: one at a time, with the newest data, retrying on errors."""

    def __init__(self, loop: Loop, store: Store) -> None:
        self._loop = loop
        self._store = store
        self._waiting: dict[str, bytes] = {}
        self._trouble = Trouble()
        self.busy = False

    def keep(self, effect: Keep) -> None:
        self._waiting[effect.name] = effect.data
        if not self.busy:
            self._write_next()

    def _write_next(self) -> None:
        self.busy = bool(self._waiting)
        if not self.busy:
            return
        name = next(iter(self._waiting))
        data = self._waiting.pop(name)
        save = partial(self._store.save, Persist(name, data, plain=True))
        self._loop.threads.run(save, partial(self._on_written, name, data))

    def _on_written(self, name: str, data: bytes, outcome: object) -> None:
        if not isinstance(outcome, OSError):
            self._write_next()
            return
        self._waiting.setdefault(name, data)
        now = self._loop.now()
        if self._trouble.goes_on(now):
            self._loop.note("error", f"cannot write {name}: {outcome.strerror}; retrying until it succeeds")
        self._loop.call_at(now + KEEP_RETRY_MS, self._write_next)
