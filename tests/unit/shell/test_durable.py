# SPDX-License-Identifier: GPL-2.0-or-later
"""Durable data: what was saved is loaded, whatever a crash or a power cut left beside it."""

from __future__ import annotations

import errno
import os
from pathlib import Path

import pytest

from ha.ipc.limits import MAX_PERSISTED_BYTES
from ha.lib import whole_file
from ha.lib.machine import Persist
from ha.shell import durable, pair_file
from ha.shell.durable import Store


def test_an_absent_folder_is_an_empty_state(tmp_path: Path) -> None:
    assert durable.load(tmp_path / "nothing") == {}


@pytest.mark.parametrize("plain", [True, False])
def test_the_last_save_wins_and_is_private(tmp_path: Path, plain: bool) -> None:
    folder = tmp_path / "state"
    for _ in range(2):  # a worker and its successor
        store = Store(folder)
        for data in (b"one", b"x" * 10_000, b"", b"two"):
            store.save(Persist("view", data, plain))
            assert durable.load(folder) == {"view": data}
    (file,) = folder.iterdir()
    assert file.stat().st_mode & 0o777 == 0o600
    assert not plain or file.read_bytes() == b"two"


def test_a_half_written_file_is_not_loaded(tmp_path: Path) -> None:
    Store(tmp_path).save(Persist("view", b"whole", plain=True))
    (tmp_path / ("view" + whole_file.SUFFIX)).write_bytes(b"hal")
    assert durable.load(tmp_path) == {"view": b"whole"}
    Store(tmp_path).save(Persist("view", b"next", plain=True))
    assert [path.name for path in tmp_path.iterdir()] == ["view"]


def test_an_oversized_file_is_an_error_that_names_it(tmp_path: Path) -> None:
    path = tmp_path / "view"
    with path.open("wb") as file:
        file.truncate(MAX_PERSISTED_BYTES + 1)
    with pytest.raises(durable.DurableError, match="view"):
        durable.load(tmp_path)


def test_a_power_cut_during_a_write_leaves_the_previous_version(tmp_path: Path) -> None:
    """Each byte of the slot that is being written may have its old value, its new value, or neither."""
    store = Store(tmp_path)
    path = tmp_path / f"view{pair_file.SUFFIX}"
    for number in range(4):
        before = path.read_bytes() if number else b""
        store.save(Persist("view", b"version %d" % number))
        after = path.read_bytes()
        changed = [at for at, (old, new) in enumerate(zip(before, after, strict=bool(before))) if old != new]
        for at in changed:
            torn = after[:at] + before[at:]
            assert pair_file.read(torn)[1] == b"version %d" % (number - 1)
            spoilt = after[:at] + bytes((after[at] ^ 0x55,)) + after[at + 1 :]
            assert pair_file.read(spoilt)[1] == b"version %d" % (number - 1)


def test_a_corrupt_file_has_no_data(tmp_path: Path) -> None:
    """The core that reads the empty data decides what that means."""
    (tmp_path / f"view{pair_file.SUFFIX}").write_bytes(os.urandom(9000))
    assert durable.load(tmp_path) == {"view": b""}
    Store(tmp_path).save(Persist("view", b"new"))
    assert durable.load(tmp_path) == {"view": b"new"}


def test_a_full_disk_accepts_data_that_fits_the_existing_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    Store(tmp_path).save(Persist("view", b"x" * 1000))

    def is_full(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(whole_file, "replace", is_full)
    store = Store(tmp_path)
    store.save(Persist("view", b"y" * 1900))
    with pytest.raises(OSError, match="No space"):
        store.save(Persist("view", b"z" * 9000))
    assert durable.load(tmp_path) == {"view": b"y" * 1900}


def test_a_removed_file_is_recreated(tmp_path: Path) -> None:
    store = Store(tmp_path / "state")
    store.save(Persist("view", b"one"))
    (tmp_path / "state" / f"view{pair_file.SUFFIX}").unlink()
    (tmp_path / "state").rmdir()
    store.save(Persist("view", b"two"))
    assert durable.load(tmp_path / "state") == {"view": b"two"}


@pytest.mark.parametrize("name", ["ccm", "ccm/state"])
def test_an_unreadable_directory_is_not_an_empty_state(tmp_path: Path, name: str) -> None:
    """A symlink loop simulates a failing disk. With an empty state, view numbers would be reused."""
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).symlink_to(tmp_path / name)
    with pytest.raises(OSError, match="symbolic links"):
        durable.load(tmp_path / "ccm")
