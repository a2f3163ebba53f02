# SPDX-License-Identifier: GPL-2.0-or-later
"""The size, count and time limits of the unix sockets, each with what happens when it is exceeded."""

from __future__ import annotations

KIB = 1024
MIB = 1024 * KIB

MAX_FRAME_BYTES = 80 * MIB
"""A message between workers or to the cib: a 64 MiB CIB plus a margin. A longer one closes the connection."""

MAX_PROGRAM_FRAME_BYTES = 1 * MIB
"""A message from a program to any worker but the cib. A longer one closes the connection, with a log line."""

MAX_HELLO_BYTES = 4 * KIB
"""The first frame, received before the peer is authorized. A longer one closes the connection."""

CONNECT_TIMEOUT_MS = 5_000
"""How long a program waits for a worker to accept its connection."""

HELLO_TIMEOUT_MS = 2_000
"""A connection that has not sent Hello within this time is closed."""

MAX_LINKS = 256
"""Open connections per worker. A further one is closed at once, and programs see "try again"."""

MAX_PROGRAM_LINKS = 200
"""The part of MAX_LINKS that programs may use. The rest is reserved for workers."""

MAX_QUEUED_BYTES = 96 * MIB
"""Unsent bytes per worker. Beyond it, a connected peer is disconnected and resynchronizes; else data is dropped."""

CONGESTED_BYTES = 8 * MIB
"""Unsent bytes from heartbeat to a worker. Beyond it, other nodes keep their messages until the worker has read all."""

MAX_PROGRAM_QUEUED_BYTES = 96 * MIB
"""Unsent bytes for a program that does not read. Beyond it, the program is disconnected."""

READ_BYTES = 256 * KIB
"""Bytes read from one socket per loop iteration, so that no peer can delay the worker's heartbeat to apphbd."""

BATCH_BYTES = 32 * KIB
"""The part of READ_BYTES that may belong to new frames. Timers and other links are served between two batches."""

CLIENT_READ_BYTES = 64 * KIB
"""Bytes that a program reads at once. It is below malloc's mmap threshold, which would cost a mapping per read."""

MAX_DATAGRAM_BYTES = 64 * KIB
"""An apphbd heartbeat or a log record. The sender truncates longer ones, and the receiver rejects them."""

MAX_PERSISTED_BYTES = 16 * MIB
"""A file of a worker's durable state. With a longer one, the worker refuses to start and names the file."""
