# SPDX-License-Identifier: GPL-2.0-or-later
"""Power cuts between any two system calls of the cib's files: python -m tests.unit.cib.power --cuts 5000

A node's core writes through the real `CibFiles` into a real folder, and every call that changes it is recorded. A cut
is a place in that record and a disk that POSIX allows to be found there:

* what was written to a file since its last fsync is there or not, each write by itself, the last of them torn;
* names that were made, replaced or removed since the folder's last fsync are so or not, each by itself.

Every such disk is tried, up to MAX_DISKS at one cut, and a sample of them beyond. A write tears after its first byte,
in its middle or before its last byte (test_files.py tears a record at every byte). A core that starts from such a disk
must have every configuration that was acknowledged before the cut.
"""

from __future__ import annotations

import argparse
import contextlib
import errno
import os
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial, reduce
from itertools import combinations, islice, product
from pathlib import Path
from random import Random
from typing import Any

from ha.cib.core.machine import Cib
from ha.cib.io import files
from ha.cib.io.files import CibFiles
from ha.cib.model.store import AppendRecords, CheckpointCib, KeepDropped, LoadCib, LoadedCib
from ha.cib.msg import Written
from ha.lib import whole_file
from ha.lib.machine import Effect, Reply
from tests.unit.cib.world import Node, World

MAX_DISKS = 1024
"""The most disk states to enumerate for one power cut. Their number doubles with each unsynced call."""
SAMPLED_DISKS = 32
"""The number of states to sample when a power cut has more than MAX_DISKS."""
Disk = tuple[tuple[str, bytes], ...]
"""A disk state: (file name, contents) pairs, sorted by name."""


@dataclass(frozen=True, slots=True)
class Call:
    """One recorded event: `kind` names the system call, or is "acknowledged"."""

    kind: str
    name: str = ""
    inode: int = -1
    to: str = ""
    at: int = 0
    data: bytes = b""


@dataclass
class RecordingOs:
    """Replaces the module `os` in ha.cib.io.files and ha.lib.whole_file, and records the calls that change the disk."""

    folder: Path
    calls: list[Call] = field(default_factory=list)
    _inodes: dict[int, int] = field(default_factory=dict)
    _names: dict[str, int] = field(default_factory=dict)
    _made: int = 0

    def __getattr__(self, name: str) -> Any:
        return getattr(os, name)

    def _name(self, path: str | os.PathLike[str]) -> str:
        assert Path(path).parent == self.folder, f"{path} is written outside {self.folder}"
        return Path(path).name

    def open(self, path: str | os.PathLike[str], flags: int, mode: int = 0o777) -> int:
        descriptor = os.open(path, flags, mode)
        if flags & os.O_DIRECTORY:
            self._inodes[descriptor] = -1
            return descriptor
        name = self._name(path)
        if name not in self._names:
            self._made += 1
            self._names[name] = self._made
            self.calls.append(Call("create", name, self._made))
        elif flags & os.O_TRUNC:
            self.calls.append(Call("truncate", name, self._names[name]))
        self._inodes[descriptor] = self._names[name]
        return descriptor

    def close(self, descriptor: int) -> None:
        self._inodes.pop(descriptor, None)
        os.close(descriptor)

    def write(self, descriptor: int, data: bytes | memoryview) -> int:
        at = os.lseek(descriptor, 0, os.SEEK_CUR)
        written = os.write(descriptor, data)
        self.calls.append(Call("write", inode=self._inodes[descriptor], at=at, data=bytes(data[:written])))
        return written

    def ftruncate(self, descriptor: int, length: int) -> None:
        os.ftruncate(descriptor, length)
        self.calls.append(Call("truncate", inode=self._inodes[descriptor], at=length))

    def fsync(self, descriptor: int) -> None:
        self.calls.append(Call("fsync", inode=self._inodes[descriptor]))

    fdatasync = fsync

    def replace(self, source: Path, target: Path) -> None:
        os.replace(source, target)
        name, to = self._name(source), self._name(target)
        inode = self._names[to] = self._names.pop(name)
        self.calls.append(Call("rename", name, inode, to))

    def link(self, source: Path, target: Path) -> None:
        os.link(source, target)
        name, to = self._name(source), self._name(target)
        inode = self._names[to] = self._names[name]
        self.calls.append(Call("link", name, inode, to))

    def unlink(self, path: Path) -> None:
        os.unlink(path)
        self.calls.append(Call("unlink", self._name(path), self._names.pop(self._name(path))))


@dataclass
class FailingOs(RecordingOs):
    """Fails `fails_for` modifying calls, starting with number `fails_at`. A failing write stores half its data."""

    fails_at: int = 0
    fails_for: int = 1
    error: int = errno.EIO
    made: int = 0

    def _fail_if_due(self) -> None:
        self.made += 1
        if self.fails_at <= self.made < self.fails_at + self.fails_for:
            raise OSError(self.error, os.strerror(self.error))

    def open(self, path: str | os.PathLike[str], flags: int, mode: int = 0o777) -> int:
        if flags & os.O_CREAT:
            self._fail_if_due()
        return super().open(path, flags, mode)

    def write(self, descriptor: int, data: bytes | memoryview) -> int:
        if self.fails_at <= self.made + 1 < self.fails_at + self.fails_for:
            super().write(descriptor, data[: len(data) // 2])
        self._fail_if_due()
        return super().write(descriptor, data)

    def fsync(self, descriptor: int) -> None:
        self._fail_if_due()
        super().fsync(descriptor)

    fdatasync = fsync

    def replace(self, source: Path, target: Path) -> None:
        self._fail_if_due()
        super().replace(source, target)

    def link(self, source: Path, target: Path) -> None:
        self._fail_if_due()
        super().link(source, target)

    def ftruncate(self, descriptor: int, length: int) -> None:
        self._fail_if_due()
        super().ftruncate(descriptor, length)


@contextlib.contextmanager
def recorded_by(record: RecordingOs) -> Iterator[None]:
    """Route the system calls of ha.cib.io.files and ha.lib.whole_file through `record`."""
    for module in (files, whole_file):
        vars(module)["os"] = record
    try:
        yield
    finally:
        for module in (files, whole_file):
            vars(module)["os"] = os


@dataclass
class Medium:
    """A disk model: the synced state, and the unsynced changes that a power cut may lose."""

    names: dict[str, int] = field(default_factory=dict)
    contents: dict[int, bytes] = field(default_factory=dict)
    loose_names: list[Call] = field(default_factory=list)
    loose_data: dict[int, list[Call]] = field(default_factory=dict)

    def take(self, call: Call) -> None:
        if call.kind == "fsync" and call.inode < 0:
            for change in self.loose_names:
                _rename(self.names, change)
            self.loose_names.clear()
        elif call.kind == "fsync":
            data = self.contents.get(call.inode, b"")
            for change in self.loose_data.pop(call.inode, []):
                data = _changed(data, change)
            self.contents[call.inode] = data
        elif call.kind in ("write", "truncate"):
            self.loose_data.setdefault(call.inode, []).append(call)
        elif call.kind != "acknowledged":
            self.loose_names.append(call)

    def disks(self, chance: Random) -> tuple[list[Disk], bool]:
        """Return the disk states that a power cut could leave now, and whether the list is exhaustive."""
        every = list(islice(self._every_disk(), MAX_DISKS + 1))
        is_whole = len(every) <= MAX_DISKS
        found = every if is_whole else [self._some_disk(chance) for _ in range(SAMPLED_DISKS)]
        return list(dict.fromkeys(found)), is_whole

    def _every_disk(self) -> Iterator[Disk]:
        for renamed in _subsets(self.loose_names):
            names = self._names_after(renamed)
            inodes = sorted(set(names.values()))
            for contents in product(*(islice(self._every_content(inode), MAX_DISKS + 1) for inode in inodes)):
                yield _disk(names, dict(zip(inodes, contents, strict=True)))

    def _every_content(self, inode: int) -> Iterator[bytes]:
        for changes in _subsets(self.loose_data.get(inode, [])):
            yield from self._contents_after(inode, changes)

    def _some_disk(self, chance: Random) -> Disk:
        names = self._names_after(_some(self.loose_names, chance))
        contents = {
            inode: chance.choice(self._contents_after(inode, _some(self.loose_data.get(inode, []), chance)))
            for inode in sorted(set(names.values()))
        }
        return _disk(names, contents)

    def _names_after(self, changes: Sequence[Call]) -> dict[str, int]:
        names = dict(self.names)
        for change in changes:
            _rename(names, change)
        return names

    def _contents_after(self, inode: int, changes: Sequence[Call]) -> list[bytes]:
        """Return the file's possible contents after `changes`, with the last change complete or torn."""
        data = self.contents.get(inode, b"")
        if not changes:
            return [data]
        data, last = reduce(_changed, changes[:-1], data), changes[-1]
        size = len(last.data)
        lengths = sorted({1, size // 2, size - 1, size}) if size else [0]
        return [_changed(data, replace(last, data=last.data[:length])) for length in lengths]


def _subsets(calls: list[Call]) -> Iterator[tuple[Call, ...]]:
    for size in range(len(calls) + 1):
        yield from combinations(calls, size)


def _some(calls: list[Call], chance: Random) -> list[Call]:
    """Return a random subset of the calls, often all or none of them."""
    luck = chance.choice((0.0, 0.3, 0.7, 1.0, 1.0))
    return [call for call in calls if chance.random() < luck]


def _disk(names: dict[str, int], contents: dict[int, bytes]) -> Disk:
    return tuple((name, contents[inode]) for name, inode in sorted(names.items()))


def _rename(names: dict[str, int], change: Call) -> None:
    if change.kind in ("unlink", "rename"):
        names.pop(change.name, None)
    if change.kind != "unlink":
        names[change.to or change.name] = change.inode


def _changed(data: bytes, change: Call) -> bytes:
    if change.kind == "truncate":
        return data[: change.at].ljust(change.at, b"\0")
    if not change.data:
        return data
    return data[: change.at].ljust(change.at, b"\0") + change.data + data[change.at + len(change.data) :]


class DiskNode(Node):
    """A node that stores its CIB in a real folder. Its shared memory is simulated."""

    def __init__(self, folder: Path, record: RecordingOs | None, name: str, world: World) -> None:
        super().__init__(name, world)
        self.files = CibFiles(folder)
        self.record = record
        self.asked: dict[str, tuple[str, str]] = {}

    def carry_out(self, effect: Effect) -> None:
        super().carry_out(effect)
        if isinstance(effect, Reply) and isinstance(effect.message, Written) and self.record is not None:
            is_committed = effect.message.outcome == "committed"
            assert is_committed or "disk of n1 cannot be written" in effect.message.reason, effect.message
            if is_committed and effect.message.request_id in self.asked:
                name, value = self.asked[effect.message.request_id]
                self.record.calls.append(Call("acknowledged", name, data=value.encode()))

    def _serve(self, request: object) -> object:
        match request:
            case LoadCib():
                try:
                    xml, records, notes = self.files.load()
                except OSError as error:
                    return error
                shown = self.disk.shown  # survives the worker
                return LoadedCib(
                    xml=xml, records=records, notes=notes, generation=self.disk.generation, published=shown,
                    term=self.disk.term, requests=self.disk.requests,
                )  # fmt: skip
            case AppendRecords(records, durable):
                return _outcome(partial(self.files.append, records, durable))
            case CheckpointCib():
                return _outcome(partial(self.files.checkpoint, request))
            case KeepDropped(version, xml):
                return self.files.keep_dropped(version, xml)
        return super()._serve(request)


def _outcome(call: Callable[[], None]) -> OSError | None:
    try:
        call()
    except OSError as error:
        return error
    return None


def write_for_a_while(record: RecordingOs, writes: int, chance: Random) -> list[Call]:
    """Run a node on an empty disk with random writes, checkpoints and restarts, and return the recorded calls."""
    folder = record.folder
    with recorded_by(record):
        world = World("n1", make=partial(DiskNode, folder, record))
        node = world.nodes["n1"]
        assert isinstance(node, DiskNode)
        world.settle()
        world.view("n1")
        world.settle(1)
        for number in range(writes):
            if chance.random() < 0.3:
                world.node_state("n1", f"s{number}")
            else:
                option = f"o{number % 40}"
                node.asked[world.option("n1", option, str(number))] = option, str(number)
            while world.choices() and chance.random() < 0.8:
                world.happen(world.choices()[0])
            if chance.random() < 0.15:
                world.settle(3)
            if chance.random() < 0.05:
                world.restart("n1")
                world.settle(1)
        world.settle()
        node.files.close()
    return record.calls


def recovered(disk: dict[str, bytes]) -> Cib:
    """Start a cib core from this disk state and return it."""
    with tempfile.TemporaryDirectory(dir="/dev/shm" if Path("/dev/shm").is_dir() else None) as place:
        folder = Path(place) / "cib"
        folder.mkdir()
        for name, data in disk.items():
            (folder / name).write_bytes(data)
        world = World("n1", make=partial(DiskNode, folder, None))
        world.settle()
        node = world.nodes["n1"]
        assert isinstance(node, DiskNode)
        node.files.close()
    assert node.core is not None
    return node.core


def options_of(disk: dict[str, bytes]) -> dict[str, int]:
    """Return the cluster options of the CIB that is recovered from this disk state."""
    root = recovered(disk)._replica.document.root
    return {str(pair.get("name")): int(str(pair.get("value"))) for pair in root.iter("nvpair")}


def lost_from(options: dict[str, int], acknowledged: dict[str, str]) -> list[str]:
    """Return the options that have neither their acknowledged value nor a later one."""
    return [name for name, value in acknowledged.items() if options.get(name, -1) < int(value)]


@dataclass(frozen=True, slots=True)
class Cut:
    """The result of one power cut. `is_exhaustive`: all disk states were tried. `lost`: the lost options, or ""."""

    disks: int
    is_exhaustive: bool
    lost: str


def cuts_of_a_life(writes: int, chance: Random) -> Iterator[Cut]:
    """Yield a power cut after each call of one run. Disk states shared with the previous cut are recovered once."""
    with tempfile.TemporaryDirectory() as place:
        calls = write_for_a_while(RecordingOs(Path(place)), writes, chance)
    medium, acknowledged, options = Medium(), dict[str, str](), dict[Disk, dict[str, int]]()
    for index, call in enumerate(calls):
        medium.take(call)
        if call.kind == "acknowledged":
            acknowledged[call.name] = call.data.decode()
        disks, is_exhaustive = medium.disks(chance)
        options = {disk: options[disk] if disk in options else options_of(dict(disk)) for disk in disks}
        missing = sorted({name for found in options.values() for name in lost_from(found, acknowledged)})
        lost = f"after call {index} ({call.kind} {call.name}): {missing}" if missing else ""
        yield Cut(len(disks), is_exhaustive, lost)


def play(cuts: int, seed: int, writes: int = 60) -> Iterator[Cut]:
    """Yield `cuts` power cuts, from as many runs of `writes` writes as needed."""
    chance = Random(seed)
    return islice((cut for _ in range(cuts) for cut in cuts_of_a_life(writes, chance)), cuts)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cuts", type=int, default=5000)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    cuts = list(play(arguments.cuts, arguments.seed))
    lost = [cut.lost for cut in cuts if cut.lost]
    print(
        f"{len(cuts)} power cuts, {sum(cut.is_exhaustive for cut in cuts)} of them with every disk that may be found, "
        f"{sum(cut.disks for cut in cuts)} disks: {len(lost)} lost an acknowledged configuration"
    )
    print("\n".join(lost[:20]))
    return 1 if lost else 0


if __name__ == "__main__":
    raise SystemExit(main())
