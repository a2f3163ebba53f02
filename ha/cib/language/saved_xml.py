# SPDX-License-Identifier: GPL-2.0-or-later
"""XML as people and programs save it: compressed, with a byte-order mark, or in another encoding.

`to_utf8` turns all of these into plain UTF-8 with the same line numbers, so no other code deals with them. Compression
is recognised by content, because a pipe has no name. A byte-order mark decides the encoding, then the XML declaration
(XML 1.0, appendix F); the default is UTF-8.
"""

from __future__ import annotations

import bz2
import codecs
import re
import zlib

from ha.cib.language.limits import MAX_DOCUMENT_BYTES
from ha.cib.language.refusal import Rc, Refusal

_COMPRESSIONS = {b"BZh": "bzip2", b"\x1f\x8b": "gzip"}
_GZIP_WINDOW = 31
_CHUNK_BYTES = 16 * 1024
"""Compressed input is fed in small pieces: a decompressor copies all that follows the end of its stream."""
_MAX_STREAMS = 4096
"""Parallel compressors write one stream for each block of at least 32 KiB."""

_SIGNATURES = (
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
    (codecs.BOM_UTF8, "utf-8"),
    (b"<\0\0\0", "utf-32-le"),
    (b"\0\0\0<", "utf-32-be"),
    (b"<\0", "utf-16-le"),
    (b"\0<", "utf-16-be"),
)
_DECLARATION = rb"""[ \t\r\n]*+<\?xml[ \t\r\n][^<>]*+>"""
_DECLARED_ENCODING = rb"""encoding\s*=\s*["']([^"']{0,64})["']"""
_NOT_CHARACTER_SETS = ("idna", "punycode", "raw-unicode-escape", "unicode-escape", "undefined", "charmap")
_SUPERSETS = {"gb2312": "gb18030", "gbk": "gb18030", "big5": "cp950", "shift_jis": "cp932", "euc_kr": "cp949"}
"""Editors save these larger character sets under the name of the smaller one."""


def to_utf8(data: bytes) -> bytes:
    """Return saved XML as plain UTF-8. Plain UTF-8 is returned unchanged.

    Raises Refusal (65) for damaged compression, for more than MAX_DOCUMENT_BYTES, and for bytes that are invalid in the
    encoding. Invalid bytes in a comment of UTF-8 text are kept as escapes such as `\\xfc`.
    """
    _check_size(len(data))
    if compression := compression_of(data):
        data = _decompress(data, compression)
    encoding = _encoding_of(data)
    if encoding == "utf-8":
        data = _valid_utf8(data.removeprefix(codecs.BOM_UTF8))
    else:
        data = _decode(data, encoding).encode("utf-8", "surrogatepass")
    _check_size(len(data))
    return without_misleading_declaration(data)


def without_misleading_declaration(data: bytes) -> bytes:
    """Remove the declaration from UTF-8 XML if it names another encoding or follows blanks. Line numbers stay."""
    declaration = re.match(_DECLARATION, data)
    if declaration is None or (data.startswith(b"<") and _declared(data).lower() == "utf-8"):
        return data
    return b"\n" * declaration[0].count(b"\n") + data[declaration.end() :]


def compression_of(data: bytes) -> str:
    """Return "bzip2" or "gzip" for data that begins like such a file, else ""."""
    return next((name for magic, name in _COMPRESSIONS.items() if data.startswith(magic)), "")


def compress(data: bytes, compression: str) -> bytes:
    """Compress data as `compression_of` names it; "" leaves it unchanged."""
    if not compression:
        return data
    return bz2.compress(data) if compression == "bzip2" else zlib.compress(data, wbits=_GZIP_WINDOW)


def _check_size(size: int) -> None:
    if size > MAX_DOCUMENT_BYTES:
        raise Refusal(Rc.DATA, f"the XML is larger than a CIB can be: the limit is {MAX_DOCUMENT_BYTES} bytes")


def _decompress(data: bytes, compression: str) -> bytes:
    """Unpack all streams in `data`, and stop as soon as the result passes the limit."""
    pieces: list[bytes] = []
    size = at = 0
    for _ in range(_MAX_STREAMS):
        stream = bz2.BZ2Decompressor() if compression == "bzip2" else zlib.decompressobj(_GZIP_WINDOW)
        while not stream.eof:
            chunk = data[at : at + _CHUNK_BYTES]
            if not chunk:
                raise Refusal(Rc.DATA, f"the {compression} data is truncated")
            try:
                pieces.append(stream.decompress(chunk, MAX_DOCUMENT_BYTES + 1 - size))
            except (OSError, zlib.error) as error:
                raise Refusal(Rc.DATA, f"the {compression} data is damaged: {error}") from error
            size += len(pieces[-1])
            _check_size(size)
            at += len(chunk) - len(stream.unused_data)
        if compression_of(data[at : at + 3]) != compression:  # the end, or padding that gzip and bzip2 ignore too
            return b"".join(pieces)
    raise Refusal(Rc.DATA, f"the {compression} data has more than {_MAX_STREAMS} streams: unpack it first")


def _declared(data: bytes) -> str:
    declaration = re.match(_DECLARATION, data)
    named = declaration and re.search(_DECLARED_ENCODING, declaration[0])
    return named[1].decode("latin-1") if named else "utf-8"


def _encoding_of(data: bytes) -> str:
    """Return Python's name for the encoding of `data`."""
    for signature, encoding in _SIGNATURES:
        if data.startswith(signature):
            return encoding
    declared = _declared(data)
    try:
        encoding = codecs.lookup(declared).name
        if encoding in _NOT_CHARACTER_SETS:
            raise LookupError(encoding)
        is_like_ascii = b"<?xml ".decode(encoding, "replace") == "<?xml "
    except (LookupError, ValueError):
        if data.isascii():
            return "utf-8"
        raise Refusal(Rc.DATA, f"unknown encoding {declared!r}: save the XML as UTF-8", line=1) from None
    # The declaration was readable as ASCII, so one that says UTF-16 is left over from before a conversion.
    return encoding if is_like_ascii and encoding != "ascii" else "utf-8"


def _decode(data: bytes, encoding: str) -> str:
    try:
        return data.decode(encoding)
    except UnicodeDecodeError as error:
        if encoding in _SUPERSETS:
            return _decode(data, _SUPERSETS[encoding])
        raise _invalid_byte(data, error.start, encoding) from error


def _valid_utf8(data: bytes) -> bytes:
    if data.isascii():
        return data
    try:
        data.decode()
    except UnicodeDecodeError:
        return _with_comments_escaped(data)
    return data


def _with_comments_escaped(data: bytes) -> bytes:
    view, pieces, at = memoryview(data), [], 0
    for comment in re.finditer(rb"(?s)<!--.*?(?:-->|\Z)|\Z", data):
        try:
            pieces.append(str(view[at : comment.start()], "utf-8"))
        except UnicodeDecodeError as error:
            raise _invalid_byte(data, at + error.start, "utf-8") from error
        pieces.append(comment[0].decode("utf-8", "backslashreplace"))
        at = comment.end()
    return "".join(pieces).encode()


def _invalid_byte(data: bytes, at: int, encoding: str) -> Refusal:
    line = data[:at].decode(encoding, "replace").count("\n") + 1
    remedy = 'save the XML as UTF-8, or declare its real encoding, as in <?xml version="1.0" encoding="GBK"?>'
    return Refusal(Rc.DATA, f"byte 0x{data[at]:02x} is invalid in {encoding.upper()}: ", line=line, remedy=remedy)
