# SPDX-License-Identifier: GPL-2.0-or-later
"""The keys of the cluster and the signatures made with them.

File format (Heartbeat's authkeys): `auth N` names the signing key; `N METHOD [KEY]` declares one. KEY is one word of
any bytes, `#` included, and further words are ignored.
Methods: crc (no key, authenticates nothing), md5, sha1 as in Heartbeat 3.0.6; our own hmac-sha256 (also `sha256`);
and chacha20-poly1305 and aes-256-gcm, which encrypt too (`wire.sealed`) and take 32 random bytes in hexadecimal, as
`ha keys generate` writes them. A signature is the text "N DIGEST". md5, sha1 and hmac-sha256 are HMAC (RFC 2104) in
lower-case hexadecimal.

Unlike Heartbeat 3.0.6, a receiver checks a packet with the secret of the packet's own key, so a key can be rotated:
add it everywhere, then name it in `auth` everywhere, then take the old one out.
"""

from __future__ import annotations

import hashlib
import hmac
import re
import zlib
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.lib.crypto import ciphers
from ha.lib.crypto.fips import MIN_HMAC_KEY_BYTES
from ha.lib.errors import Error

MAX_KEYS = 16  # numbers 0 to 15, as in Heartbeat 3.0.6
MAX_SECRET_BYTES = 4096
MAX_AUTHKEYS_BYTES = 128 * 1024
FORBIDDEN_MODE = 0o077
"""Permission bits that no authkeys file may have."""

Method: TypeAlias = Literal["crc", "md5", "sha1", "hmac-sha256", "chacha20-poly1305", "aes-256-gcm"]
_METHODS: dict[str, Method] = {
    "crc": "crc",
    "md5": "md5",
    "sha1": "sha1",
    "hmac-sha256": "hmac-sha256",
    "sha256": "hmac-sha256",
    "chacha20-poly1305": "chacha20-poly1305",
    "aes-256-gcm": "aes-256-gcm",
}
ENCRYPTING: tuple[Method, ...] = ("chacha20-poly1305", "aes-256-gcm")
LEGACY: tuple[Method, ...] = ("crc", "md5", "sha1")
"""The methods that Heartbeat 3.0.6 supports."""

SECRET_BYTES = 32
"""The length of an encryption key."""
_APPROVED: tuple[Method, ...] = ("aes-256-gcm", "hmac-sha256", "sha1")
"""FIPS 140 approves SHA-1 in an HMAC."""
_HASHES: dict[Method, str] = {"md5": "md5", "sha1": "sha1", "hmac-sha256": "sha256"}
_AUTH_LINE = re.compile(r"auth\s*\+?([0-9]{1,9})(?:[\s#].*)?")
_KEY_LINE = re.compile(r"\s*\+?([0-9]{1,9})\s*([^\s#]*)(\s*)([^ \t\f\v]*)(.*)")


class AuthKeysError(Error, ValueError):
    """The authkeys file cannot be used; the text says where and why, and quotes no secret."""


class Key(Struct, frozen=True):
    number: int
    method: Method
    secret: bytes = b""

    @property
    def encrypts(self) -> bool:
        return self.method in ENCRYPTING

    def cipher(self, subkey: bytes) -> ciphers.Cipher:
        assert len(subkey) == SECRET_BYTES
        return ciphers.new(self.method, subkey)

    def fips_obstacle(self) -> str:
        """Return why FIPS mode forbids this key, or "" if it is approved."""
        if self.method not in _APPROVED:
            return f"FIPS mode does not permit the method {self.method}"
        if len(self.secret) < MIN_HMAC_KEY_BYTES:
            return f"FIPS mode does not permit a key of fewer than {MIN_HMAC_KEY_BYTES} bytes"
        return ""

    def digest(self, data: bytes) -> str:
        assert not self.encrypts
        if self.method == "crc":
            return f"{crc32_posix(data):x}"
        return hmac.digest(self.secret, data, _HASHES[self.method]).hex()

    def fingerprint(self) -> bytes:
        """Return a digest by which two nodes can compare their keys."""
        return hashlib.sha256(b"heartbeat key fingerprint\0" + self.method.encode() + b"\0" + self.secret).digest()

    def __repr__(self) -> str:
        return f"Key({self.number}, {self.method})"


class AuthKeys(Struct, frozen=True):
    """All keys we accept, and the number of the one we sign with."""

    signing: int
    keys: tuple[Key, ...]

    def key(self, number: int) -> Key | None:
        for key in self.keys:
            if key.number == number:
                return key
        return None

    def signing_key(self) -> Key:
        key = self.key(self.signing)
        assert key is not None, self.signing
        return key

    def sign(self, data: bytes) -> str:
        key = self.signing_key()
        return f"{key.number} {key.digest(data)}"

    def verify(self, data: bytes, signature: str) -> bool:
        """Return True if `signature` is "N DIGEST" for a known key and matches `data`. The comparison takes constant
        time.
        """
        number, _, digest = signature.partition(" ")
        if not number.isascii() or not number.isdigit() or len(number) > 2:
            return False
        key = self.key(int(number))
        return (
            key is not None
            and not key.encrypts
            and hmac.compare_digest(key.digest(data).encode(), digest.encode("utf-8", "surrogateescape"))
        )


class KeyFileContent(Struct, frozen=True):
    """The keys in an authkeys file, with the warnings to log about it."""

    keys: AuthKeys
    warnings: tuple[str, ...] = ()
    cut: tuple[Key, ...] = ()
    """The keys that contain `#`, truncated there as release 0.1.0 read them."""


class WatchKeys(Struct, frozen=True):
    """A request to the shell that finishes with the new AuthKeys when the file's keys differ from `known`.

    An invalid file is logged, and the request keeps waiting.
    """

    known: AuthKeys


def crc32_posix(data: bytes) -> int:
    """Return the CRC-32 with polynomial 0x04C11DB7, initial value 0, most significant bit first, inverted at the end.

    zlib computes the mirrored form at C speed, so each input byte and the result are mirrored. Its second argument is
    the inverse of the initial value.
    """
    mirrored = zlib.crc32(data.translate(_MIRRORED), 0xFFFFFFFF)
    return int(f"{mirrored:032b}"[::-1], 2)


_MIRRORED = bytes(int(f"{byte:08b}"[::-1], 2) for byte in range(256))


def parse(text: str, filename: str) -> AuthKeys:
    """Return the keys of an authkeys file. Raises AuthKeysError naming file and line."""
    return parse_file(text, filename).keys


def parse_file(text: str, filename: str) -> KeyFileContent:
    """Parse an authkeys file, whose bytes that are not UTF-8 are surrogates. Raises AuthKeysError."""
    if len(text) > MAX_AUTHKEYS_BYTES:
        raise AuthKeysError(f"{filename}: longer than {MAX_AUTHKEYS_BYTES} bytes")
    named: int | None = None
    signing: int | None = None
    keys: dict[int, Key] = {}
    cut: dict[int, Key | None] = {}
    warnings: list[str] = []
    for line_number, line in enumerate(text.split("\n"), start=1):
        where = f"{filename}:{line_number}"
        if line.lstrip()[:1] in ("", "#"):
            continue
        if line.lstrip().startswith("auth"):
            named = _parse_auth(line, where)
            continue
        key = _parse_key(line, where, warnings)
        if key.number in keys:
            warnings.append(f"{where}: key {key.number} is given twice; this line counts")
        keys[key.number], cut[key.number] = key, _cut_key(key, line)
        if key.number == named:  # as in Heartbeat, an auth line takes effect when its key follows it
            signing = named
    if named is None:
        raise AuthKeysError(f"{filename}: no line `auth N` names the signing key")
    if signing is None and named not in keys:
        raise AuthKeysError(f"{filename}: auth names key {named}, but there is no line for it")
    if signing not in (None, named):
        warnings.append(f"{filename}: `auth {named}` is ignored, as no line for that key follows; key {signing} signs")
    found = AuthKeys(named if signing is None else signing, tuple(keys.values()))
    return KeyFileContent(found, tuple(warnings), tuple(key for key in cut.values() if key is not None))


def _parse_auth(line: str, where: str) -> int:
    match = _AUTH_LINE.fullmatch(line.strip())
    if match is None or int(match[1]) >= MAX_KEYS:
        raise AuthKeysError(f"{where}: auth takes a key number, 0 to {MAX_KEYS - 1}")
    return int(match[1])


def _parse_key(line: str, where: str, warnings: list[str]) -> Key:
    match = _KEY_LINE.fullmatch(line)
    if match is None or int(match[1]) >= MAX_KEYS:
        raise AuthKeysError(f"{where}: a key number is 0 to {MAX_KEYS - 1}")
    number, method, word, rest = int(match[1]), _METHODS.get(match[2].lower()), match[4], match[5].strip()
    if method is None:
        raise AuthKeysError(f"{where}: the method of a key is one of {', '.join(_METHODS)}")
    if method == "crc":
        if word[:1] not in ("", "#"):
            raise AuthKeysError(f"{where}: crc takes no key")
        return Key(number, method)
    if not word or not match[3] or (word == "#" and method not in LEGACY):
        raise AuthKeysError(f"{where}: {method} takes a key, a word without blanks")
    if method in ENCRYPTING:
        return Key(number, method, _parse_random(word.partition("#")[0].rstrip(), method, where))
    secret = word.encode("utf-8", "surrogateescape")
    if len(secret) > MAX_SECRET_BYTES:
        raise AuthKeysError(f"{where}: a key is at most {MAX_SECRET_BYTES} bytes")
    if word == "#":
        warnings.append(f"{where}: the key is missing, so the comment sign is used as the key, as by Heartbeat")
    elif rest[:1] not in ("", "#"):
        warnings.append(f"{where}: only the first word after {method} is the key; the rest of the line is ignored")
    return Key(number, method, secret)


def _cut_key(key: Key, line: str) -> Key | None:
    """Return the key that release 0.1.0 read from this line, if it accepted the line and read another one."""
    words = line.partition("#")[0].split()
    if key.encrypts or len(words) != 3:
        return None
    former = Key(key.number, key.method, words[2].encode("utf-8", "surrogateescape"))
    return former if former != key else None


def _parse_random(word: str, method: Method, where: str) -> bytes:
    if len(word) != 2 * SECRET_BYTES or not set(word) <= set("0123456789abcdefABCDEF"):
        remedy = "copy another node's file, or for a new cluster run: ha keys generate --force"
        raise AuthKeysError(f"{where}: {method} takes {SECRET_BYTES} random bytes in hexadecimal: ", remedy)
    return bytes.fromhex(word)


def render(keys: AuthKeys) -> str:
    """Return the text of an authkeys file that `parse` reads back. Encode it with `surrogateescape`."""
    lines = [f"auth {keys.signing}"]
    for key in keys.keys:
        secret = key.secret.hex() if key.encrypts else key.secret.decode("utf-8", "surrogateescape")
        lines.append(f"{key.number} {key.method} {secret}".rstrip(" "))
    return "\n".join(lines) + "\n"
