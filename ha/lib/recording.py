# SPDX-License-Identifier: GPL-2.0-or-later
"""The format in which a shell records a core's events and effects, for replay by `ha.sim.replay`.

A recording is a sequence of frames, each a 4-byte big-endian length and a MessagePack body. The first frame is the
Header, and every later one a Step. The shell writes it when HA_RECORD names a directory. It is valid up to its last
complete frame, so a worker that dies loses at most its current step.

Each value is stored with the dotted name of its type, because every module defines its own requests and outcomes. For
safety, the reader constructs only msgspec Structs and enumerations from the package `ha`.
"""

from __future__ import annotations

import enum
import importlib
from collections.abc import Iterator
from typing import Any

import msgspec

from ha.lib.machine import Effect, Event, Instant

FORMAT = 1
"""The format version. Increase it when an older reader could no longer read a recording."""

LENGTH_BYTES = 4
MAX_FRAME_BYTES = 96 * 1024 * 1024
"""Enough for a step with a CIB of the maximum size in its event and its effects. A longer frame is invalid."""

MAX_DEPTH = 60
"""The limit on the nesting of values. Real messages stay far below it."""

MOVED_MODULES = {f"ha.{name}": f"ha.lib.{name}" for name in ("log_events", "machine", "recording", "sbd.model")}
"""Today's names of the modules whose types are in the recordings of releases up to 0.4.0."""


class RecordingError(ValueError):
    """A recording is invalid, or a value cannot be recorded."""


class Header(msgspec.Struct, frozen=True):
    """Identifies the recorded worker. `settings` are the keyword arguments of its core's `build` function."""

    worker: str
    node: str
    settings: dict[str, Any]
    format: int = FORMAT


class Step(msgspec.Struct, frozen=True):
    now: Instant
    event: Event
    effects: list[Effect]


def frame(entry: Header | Step) -> bytes:
    """Encode one entry with its length. Raises RecordingError for a value of a type that could not be read back."""
    body = msgspec.msgpack.encode(_pack(entry, 0))
    if len(body) > MAX_FRAME_BYTES:
        raise RecordingError(f"a step of {len(body)} bytes is over the limit of {MAX_FRAME_BYTES}")
    return len(body).to_bytes(LENGTH_BYTES) + body


def read(data: bytes) -> Iterator[Header | Step]:
    """Yield the entries of a recording, skipping a truncated last frame. Raises RecordingError."""
    offset = 0
    while offset + LENGTH_BYTES <= len(data):
        length = int.from_bytes(data[offset : offset + LENGTH_BYTES])
        if length > MAX_FRAME_BYTES:
            raise RecordingError(f"a frame of {length} bytes at offset {offset} is over the limit of {MAX_FRAME_BYTES}")
        offset += LENGTH_BYTES
        if offset + length > len(data):
            return
        yield _entry(data[offset : offset + length], first=offset == LENGTH_BYTES)
        offset += length


def _entry(body: bytes, *, first: bool) -> Header | Step:
    try:
        entry = _unpack(msgspec.msgpack.decode(body), 0)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError) as error:
        raise RecordingError(f"not a frame: {error}") from error
    if not isinstance(entry, Header if first else Step):
        raise RecordingError(f"{type(entry).__name__} where {'the Header' if first else 'a Step'} was expected")
    assert isinstance(entry, (Header, Step))
    if isinstance(entry, Header) and entry.format != FORMAT:
        raise RecordingError(f"recorded in format {entry.format}, this program reads {FORMAT}")
    return entry


# Values --------------------------------------------------------------------------------------------------------------

_PLAIN = (type(None), bool, int, float, str, bytes)


def _pack(value: Any, depth: int) -> Any:
    if depth > MAX_DEPTH:
        raise RecordingError(f"values are nested deeper than {MAX_DEPTH}")
    kind = type(value)
    if kind in _PLAIN:
        return value
    if kind in (list, tuple):
        return [kind.__name__, *(_pack(item, depth + 1) for item in value)]
    if isinstance(value, dict):
        return ["dict", *([_pack(key, depth + 1), _pack(item, depth + 1)] for key, item in value.items())]
    if kind in (set, frozenset):
        return [kind.__name__, *(_pack(item, depth + 1) for item in sorted(value))]
    if isinstance(value, enum.Enum):
        return ["enum", _name(kind), _pack(value.value, depth + 1)]
    if isinstance(value, OSError):
        return ["OSError", value.errno, value.strerror]
    if isinstance(value, msgspec.Struct):
        return ["object", _name(kind), *(_pack(getattr(value, name), depth + 1) for name in value.__struct_fields__)]
    raise RecordingError(f"a {kind.__qualname__} cannot be recorded: make it a frozen Struct")


def _unpack(value: Any, depth: int) -> Any:
    if depth > MAX_DEPTH:
        raise RecordingError(f"values are nested deeper than {MAX_DEPTH}")
    if not isinstance(value, list):
        if type(value) in _PLAIN:
            return value
        raise RecordingError(f"a bare {type(value).__name__}")
    try:
        return _UNPACKERS[value[0]](value[1:], depth + 1)
    except (KeyError, IndexError, TypeError, ValueError, AttributeError, ImportError) as error:
        if isinstance(error, RecordingError):
            raise
        raise RecordingError(f"not a recorded value: {error}") from error


def _items(values: list[Any], depth: int) -> Iterator[Any]:
    return (_unpack(value, depth) for value in values)


def _mapping(pairs: list[Any], depth: int) -> dict[Any, Any]:
    return {_unpack(key, depth): _unpack(value, depth) for key, value in pairs}


def _enumeration(values: list[Any], depth: int) -> enum.Enum:
    kind = _type(values[0])
    if not issubclass(kind, enum.Enum):
        raise RecordingError(f"{values[0]} is not an enumeration")
    return kind(_unpack(values[1], depth))


def _object(values: list[Any], depth: int) -> Any:
    kind = _type(values[0])
    items = [_unpack(value, depth) for value in values[1:]]
    if not issubclass(kind, msgspec.Struct):
        raise RecordingError(f"{values[0]} is not a Struct")
    names = kind.__struct_fields__
    # A recording of an earlier release lacks the fields that were added since; they have defaults.
    if not len(names) - len(kind.__struct_defaults__) <= len(items) <= len(names):
        raise RecordingError(f"{values[0]} has {len(names)} fields, {len(items)} were recorded")
    return kind(**dict(zip(names, items, strict=False)))


_UNPACKERS = {
    "list": lambda values, depth: list(_items(values, depth)),
    "tuple": lambda values, depth: tuple(_items(values, depth)),
    "set": lambda values, depth: set(_items(values, depth)),
    "frozenset": lambda values, depth: frozenset(_items(values, depth)),
    "dict": _mapping,
    "enum": _enumeration,
    "OSError": lambda values, depth: OSError(values[0], values[1]),
    "object": _object,
}


def _name(kind: type) -> str:
    if not kind.__module__.startswith("ha."):
        raise RecordingError(
            f"{kind.__module__}.{kind.__qualname__} is not a type of the package ha and cannot be recorded"
        )
    return f"{kind.__module__}:{kind.__qualname__}"


def _type(name: str) -> type:
    module, _, path = name.partition(":")
    if not module.startswith("ha."):
        raise RecordingError(f"{name} is not a type of the package ha")
    value: Any = importlib.import_module(MOVED_MODULES.get(module, module))
    for part in path.split("."):
        value = getattr(value, part)
    if not isinstance(value, type):
        raise RecordingError(f"{name} is not a type")
    return value
