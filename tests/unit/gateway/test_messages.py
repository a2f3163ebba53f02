# SPDX-License-Identifier: GPL-2.0-or-later
"""Both dialects of Pacemaker's IPC, with small and large messages."""

import bz2
import random
import struct

import pytest

from ha.gateway.model.messages import Dialect, Outgoing, ProtocolError, RequestReader, chunks_of
from tests.unit.gateway.wire import LAST_PART, PART, WAITS, new_chunk, old_chunk

LARGE = '<cib_command cib_op="cib_replace">' + "<a/>" * 500_000 + "</cib_command>"


@pytest.mark.parametrize(
    ("chunk", "dialect"),
    [
        (old_chunk('<a b="ü"/>'), Dialect.COMPRESSING),
        (old_chunk('<a b="ü"/>', compress=True), Dialect.COMPRESSING),
        (new_chunk('<a b="ü"/>'), Dialect.PARTS),
    ],
)
def test_the_header_shows_the_dialect(chunk, dialect):
    request = RequestReader().take(chunk)
    assert (request.dialect, request.message_id, request.element.get("b")) == (dialect, 7, "ü")
    assert request.flags & WAITS


def test_of_a_large_request_only_the_root_is_read():
    reader = RequestReader()
    assert reader.take(new_chunk(LARGE[:100_000], flags=PART)) is None
    assert reader.take(new_chunk(LARGE[100_000:200_000], flags=PART, part=1)) is None
    in_parts = reader.take(new_chunk("</cib_command>", flags=PART | LAST_PART, part=2))
    for request in (in_parts, reader.take(old_chunk(LARGE[:200_000], compress=True))):
        assert (request.element.get("cib_op"), len(request.element)) == ("cib_replace", 0)
        assert request.size < 40_000


@pytest.mark.parametrize(
    ("chunks", "reason"),
    [
        ([b"short"], "expected a header"),
        ([old_chunk("<a/>") + b"x"], "announces"),
        ([bytes(41)], "invalid version"),
        ([old_chunk("<a")], "invalid request"),
        ([old_chunk('<!DOCTYPE a [<!ENTITY b "c">]><a/>')], "invalid request"),
        ([old_chunk('<a b="' + "c" * 40_000 + '"/>')], "exceeds the limit"),
        ([old_chunk("<a/>", compress=True).replace(b"BZh", b"???")], "cannot decompress"),
        ([new_chunk("<a/>", flags=PART, part=1)], "out of order"),
        ([new_chunk("<a", flags=PART), new_chunk("/>", message_id=8, flags=PART | LAST_PART, part=1)], "out of order"),
    ],
)
def test_invalid_requests_are_named(chunks, reason):
    reader = RequestReader()
    with pytest.raises(ProtocolError, match=reason):
        for chunk in chunks:
            reader.take(chunk)


def test_a_large_reply_is_compressed_for_the_old_dialect():
    text = LARGE[:150_000].encode()
    [chunk] = chunks_of(Outgoing(Dialect.COMPRESSING, 7, text), 100_000)
    assert struct.unpack_from("=qqqIIII", chunk) == (7, len(chunk), 0, len(text) + 1, len(chunk) - 40, 1, 1)
    assert bz2.decompress(chunk[40:]) == text + b"\0"
    with pytest.raises(ProtocolError, match="after compression"):
        chunks_of(Outgoing(Dialect.COMPRESSING, 7, random.Random(1).randbytes(2_000)), 1_000)


def test_a_reply_that_fits_only_with_the_best_compression_is_sent():
    text = random.Random(1).randbytes(40_000) * 6
    assert len(bz2.compress(text, 1)) > 100_000
    [chunk] = chunks_of(Outgoing(Dialect.COMPRESSING, 7, text), 100_000)
    assert bz2.decompress(chunk[40:]) == text + b"\0"


@pytest.mark.parametrize(
    ("size", "flags"), [(131_031, [0]), (131_032, [PART, PART | LAST_PART]), (300_000, [PART, PART, PART | LAST_PART])]
)
def test_a_large_reply_is_split_for_the_new_dialect(size, flags):
    text = LARGE[:size].encode()
    chunks = chunks_of(Outgoing(Dialect.PARTS, 7, text), 500_000)
    headers = [(7, len(chunk), 0, len(chunk) - 40, flags[part], 1, part) for part, chunk in enumerate(chunks)]
    assert [struct.unpack_from("=qqqIIHH", chunk) for chunk in chunks] == headers
    assert b"".join(chunk[40:-1] for chunk in chunks) == text and max(map(len, chunks)) <= 128 * 1024
