# SPDX-License-Identifier: GPL-2.0-or-later
"""The state that rmd passes to its new image in a reload.

Problem. Loading a new interpreter can take longer than deadtime, and the new code may be broken.

Rule. An exec keeps rmd's pid, children and chosen descriptors. So the old workers, which read no code from disk, keep
running while the new image loads. Only then are they killed and replaced. If the new image cannot load a worker, it
exits, and the old apphbd takes over as rmd with the old image.

The two images may be different releases, so the text format must stay compatible.
"""

from __future__ import annotations

import json
from collections.abc import Sequence

from msgspec import Struct

from ha.rmd.model import APPHBD, HEARTBEAT

MAX_TEXT_BYTES = 128 * 1024
"""The limit of execve(2) for one environment variable. It is enough for the workers of 200 stanzas."""


class FormerWorker(Struct, frozen=True):
    """A worker that the old image started. `outputs` are the read ends of its captured output pipes."""

    name: str
    pid: int
    outputs: tuple[int, ...]


class Handover(Struct, frozen=True):
    """The processes and descriptors that the new image inherits."""

    workers: tuple[FormerWorker, ...]
    lock: int
    """The descriptor of the locked pid file."""
    channel: int | None
    """The descriptor of the channel to the old apphbd; None if no apphbd is running."""

    @property
    def descriptors(self) -> tuple[int, ...]:
        outputs = [descriptor for worker in self.workers for descriptor in worker.outputs]
        return (self.lock, *(() if self.channel is None else (self.channel,)), *outputs)


def to_text(handover: Handover) -> str:
    workers = [[worker.name, worker.pid, list(worker.outputs)] for worker in handover.workers]
    return json.dumps({"workers": workers, "lock": handover.lock, "channel": handover.channel})


def from_text(text: str) -> Handover:
    """Parse the output of `to_text`. Raises ValueError for any other text."""
    if len(text) > MAX_TEXT_BYTES:
        raise ValueError(f"more than {MAX_TEXT_BYTES} bytes")
    try:
        fields = json.loads(text)
        workers = tuple(
            FormerWorker(_name(name), _number(pid, least=2), tuple(map(_number, outputs)))
            for name, pid, outputs in fields["workers"]
        )
        channel = fields["channel"]
        return Handover(workers, _number(fields["lock"]), None if channel is None else _number(channel))
    except (KeyError, TypeError, RecursionError) as error:
        raise ValueError(f"invalid handover data: {error}") from error


def _name(value: object) -> str:
    if not isinstance(value, str):
        raise ValueError(f"invalid name {value!r}")
    return value


def _number(value: object, *, least: int = 3) -> int:
    if type(value) is not int or not least <= value < 1 << 31:
        raise ValueError(f"{value!r} is not a number of at least {least}")
    return value


def rounds(workers: Sequence[FormerWorker]) -> list[tuple[FormerWorker, ...]]:
    """Group the old workers into the batches in which they are killed.

    The last batch has heartbeat, whose outage the peers are timing, and apphbd, which takes over if rmd fails
    meanwhile.
    """
    last = tuple(worker for worker in workers if worker.name in {APPHBD, HEARTBEAT})
    first = tuple(worker for worker in workers if worker not in last)
    return [together for together in (first, last) if together]
