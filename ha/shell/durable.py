# SPDX-License-Identifier: GPL-2.0-or-later
"""The durable data of a worker: one file per name in the worker's directory, safe against power cuts."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path

from ha.ipc.disk_files import unsaved_folder
from ha.ipc.limits import MAX_PERSISTED_BYTES
from ha.lib import whole_file
from ha.lib.machine import Persist
from ha.shell import pair_file
from ha.shell.loop import Loop
from ha.shell.pair_file import PairFile

MAX_PAIR_BYTES = 5 * MAX_PERSISTED_BYTES
"""The size limit of a pair file: two slots, each with space for twice the data."""


class DurableError(RuntimeError):
    """The state of an earlier run cannot be read. The message names the file."""


def load(folder: Path) -> dict[str, bytes]:
    """Return all persisted data, sorted by name. A missing directory counts as empty. Raises DurableError, OSError."""
    if not whole_file.exists(folder) or not folder.is_dir():
        return {}
    state: dict[str, bytes] = {}
    for path in sorted(folder.iterdir()):
        if path.name.endswith(whole_file.SUFFIX) or not whole_file.exists(path) or not path.is_file():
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
        self._is_tidy = False

    def save(self, effect: Persist) -> None:
        """Write the data, and return when it is on stable storage. Raises OSError."""
        name, data = effect.name, effect.data
        assert "/" not in name and not name.endswith((whole_file.SUFFIX, pair_file.SUFFIX)), name
        assert len(data) <= MAX_PERSISTED_BYTES, f"{name}: {len(data)} bytes would not be read back"
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not self._is_tidy:
            for half_written in self._folder.glob(f"*{whole_file.SUFFIX}"):  # left by a crash
                half_written.unlink()
            self._is_tidy = True
        if effect.plain:
            whole_file.replace(self._folder / name, data)
            return
        if name not in self._pairs:
            self._pairs[name] = PairFile(self._folder / f"{name}{pair_file.SUFFIX}")
        self._pairs[name].write(data)


class WorkerFiles:
    """The Storage of a real worker (`ha.shell.saving`): its state directory, and its folder in the run directory.

    A file has the same name in both, but holds only the data in the run directory.
    """

    def __init__(self, loop: Loop, on_written: Callable[[object], None]) -> None:
        self._loop = loop
        self._on_written = on_written
        self.folder = loop.root.state(loop.worker)
        self._unsaved = unsaved_folder(loop.root, loop.worker)
        self._store = Store(self.folder)

    def stashed(self) -> list[Persist]:
        """Return the records that an earlier run could not write to the disk. Raises OSError."""
        paths = sorted(self._unsaved.iterdir()) if whole_file.exists(self._unsaved) else []
        return [
            Persist(path.name.removesuffix(pair_file.SUFFIX), path.read_bytes(), path.suffix != pair_file.SUFFIX)
            for path in paths
            if not path.name.endswith(whole_file.SUFFIX)
        ]

    def load(self) -> dict[str, bytes]:
        """Return the newest data of every name. Raises DurableError, OSError."""
        return load(self.folder) | {record.name: record.data for record in self.stashed()}

    def begin_write(self, record: Persist) -> None:
        self._loop.threads.run(partial(self._store.save, record), self._on_written)

    def stash(self, record: Persist) -> None:
        self._unsaved.mkdir(mode=0o700, parents=True, exist_ok=True)
        whole_file.replace(self._stash_path(record), record.data, durable=False)

    def unstash(self, record: Persist) -> None:
        self._stash_path(record).unlink(missing_ok=True)

    def _stash_path(self, record: Persist) -> Path:
        return self._unsaved / (record.name if record.plain else f"{record.name}{pair_file.SUFFIX}")
