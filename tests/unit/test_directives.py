# SPDX-License-Identifier: GPL-2.0-or-later
"""Configuration files as editors of any system save them."""

from __future__ import annotations

import pytest

from ha.lib.directives import directives
from ha.lib.saved_text import INI_COMMENT, ConfigError, decoded
from ha.lib.whole_file import read_text

TEXT = "node alpha # für alle\nnode beta\n"


@pytest.mark.parametrize("ends", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("mark", [b"", b"\xef\xbb\xbf"])
def test_text_saved_on_other_systems_reads_the_same(mark: bytes, ends: str) -> None:
    assert decoded(mark + TEXT.replace("\n", ends).encode(), "f") == TEXT


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_wide_encodings_are_read(encoding: str) -> None:
    assert decoded(("\ufeff" + TEXT.replace("\n", "\r\n")).encode(encoding), "f") == TEXT


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf_16_needs_no_byte_order_mark(encoding: str) -> None:
    assert decoded(TEXT.encode(encoding), "f") == TEXT


def test_truncated_utf_16_is_refused() -> None:
    with pytest.raises(ConfigError, match=r"^f: begins like UTF-16"):
        decoded(TEXT.encode("utf-16")[:-1], "f")


def test_every_byte_order_mark_of_concatenated_files_is_removed() -> None:
    assert decoded(TEXT.encode("utf-8-sig") * 2, "f") == TEXT * 2


@pytest.mark.parametrize("comment", ["心跳间隔".encode("gbk"), b"f\xfcr alle", "a\x85b\u2028c\fd".encode()])
def test_comments_may_hold_any_bytes(comment: bytes) -> None:
    text = decoded(b"# %s\nnode \xc3\xa4 #%s\n" % (comment, comment), "f")
    assert [(line.name, line.value, line.where) for line in directives(text, "f")] == [("node", "ä", "f:2")]
    text.encode()


def test_other_bytes_outside_a_comment_are_refused_with_the_line() -> None:
    with pytest.raises(ConfigError, match=r"^f:2: not UTF-8 \(byte 0xFC\)"):
        decoded(b"# f\xfcr\r\nnode m\xfcller # x\r\n", "f")
    with pytest.raises(ConfigError, match=r"^f:1: not UTF-8"):
        decoded(b"# f\xfcr\n", "f", comment=None)
    with pytest.raises(ConfigError, match=r"^f:2: not UTF-8"):
        decoded(b"a=b ; f\xfcr\na=b;f\xfcr\n", "f", comment=INI_COMMENT)


def test_an_endless_file_is_refused() -> None:
    with pytest.raises(ConfigError, match=r"^/dev/zero: longer than"):
        read_text("/dev/zero")


def test_a_long_file_is_refused_and_not_cut() -> None:
    assert decoded(b"\r\n" * 50, "f", 100) == "\n" * 50
    with pytest.raises(ConfigError, match="longer than 100 bytes"):
        decoded(b"\r\n" * 50 + b"#", "f", 100)


def test_the_limit_counts_the_bytes_of_the_file() -> None:
    assert [line.name for line in directives(decoded(b"node a #" + b"\xfc" * 400_000, "f"), "f")] == ["node"]
