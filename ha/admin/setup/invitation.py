# SPDX-License-Identifier: GPL-2.0-or-later
"""An invitation: the files that a machine needs to become a node, as one line of text. It contains the cluster's keys.

    ha-cluster-1.BASE64URL        zlib of JSON: {"cluster", "ha_cf", "authkeys"}, then the first 8 bytes of its SHA-256

On corosync the JSON also has "corosync_conf" and "corosync_key" (base64), and "authkeys" is empty. If the node has more
to give, such as secrets, that is in "extras", which releases before 0.4.0 ignore.

The fingerprint is a hash of the same JSON, and does not reveal it. Operators compare it to verify that the invitation
was not altered in transit.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import zlib
from typing import Annotated, Literal

import msgspec
from msgspec.structs import replace

from ha.admin.setup.placing import Entry
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.corosync.io.conf import Conf
from ha.corosync.model.conf import CorosyncConfError
from ha.heartbeat.model.authkeys import AuthKeysError
from ha.heartbeat.model.authkeys import parse as parse_authkeys
from ha.heartbeat.model.ha_cf import HaCfError
from ha.heartbeat.model.ha_cf_parser import parse as parse_ha_cf

PREFIX = "ha-cluster-1."
MAX_TEXT_BYTES = 512 * 1024
MAX_CONTENT_BYTES = 1024 * 1024
CHECK_BYTES = 8
FINGERPRINT_GROUPS = 6
FurtherUnit = Literal["corosync-qdevice", "sbd"]
FURTHER_UNITS: tuple[FurtherUnit, ...] = ("corosync-qdevice", "sbd")
_LINE_BREAKS_BYTES = 32 * 1024
"""Room for what a mail program adds to the text."""
_EARLIER_LEVEL, _EARLIER_HEADER, _LEVEL = 9, b"\x78\xda", 6
"""The level of compression shows whether a release before 0.4.0 has written the invitation, and so left out the extras.
A field for that would change the fingerprints of all clusters."""


class InvitationError(ClientError):
    """The text is not a valid invitation. The message never quotes it."""

    def __init__(self, text: str, remedy: str = "") -> None:
        super().__init__(Exit.DATA_ERROR, text, remedy)


class Extras(msgspec.Struct, frozen=True, omit_defaults=True):
    """What else a node needs. `ha.admin.node_copy` has the meaning of the fields."""

    entries: tuple[Entry, ...] = ()
    web_names: tuple[str, ...] = ()
    left_out: tuple[Annotated[str, msgspec.Meta(pattern=r"\A[^\x00-\x1f\x7f-\x9f]*\Z")], ...] = ()
    """What the node could not add, each as "PATH: REASON"."""
    enabled_units: tuple[FurtherUnit, ...] = ()
    commands_switched: bool = False


NO_EXTRAS = Extras()


class Content(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    cluster: str
    ha_cf: str
    authkeys: str
    corosync_conf: str = ""
    corosync_key: bytes = b""
    """Empty if corosync.conf needs no key file."""
    extras: Extras = NO_EXTRAS

    def read_corosync_conf(self) -> Conf:
        return Conf(self.corosync_conf, "the invitation's corosync.conf")


class Invitation(msgspec.Struct, frozen=True):
    content: Content
    fingerprint: str
    """96 bits as six groups of four hexadecimal digits, short enough to read aloud."""
    is_of_earlier_release: bool = False

    def to_text(self) -> str:
        return _text(_encoded(self.content), _EARLIER_LEVEL if self.is_of_earlier_release else _LEVEL)

    def part_with(self, fingerprint: str) -> Content | None:
        """Return as much of the content as this fingerprint verifies, or None.

        The fingerprint that `ha cluster init` showed is from before the node got secrets and further files. Scripts
        keep it, so it still verifies the rest.
        """
        if same_fingerprint(fingerprint, self.fingerprint):
            return self.content
        without_files = replace(self.content.extras, entries=(), web_names=(), left_out=())
        parts = (replace(self.content, extras=extras) for extras in (without_files, NO_EXTRAS))
        return next((part for part in parts if same_fingerprint(fingerprint, _fingerprint(_encoded(part)))), None)


def invite(cluster: str, ha_cf: str, authkeys: str, corosync_conf: str = "", corosync_key: bytes = b"") -> Invitation:
    """Build the invitation for these files. Raises InvitationError if they are too long or not UTF-8."""
    return invitation_with(
        Content(cluster=cluster, ha_cf=ha_cf, authkeys=authkeys, corosync_conf=corosync_conf, corosync_key=corosync_key)
    )


def invitation_with(content: Content) -> Invitation:
    """Like `invite`, for any content."""
    if not fits(content, spare_bytes=0):
        raise InvitationError("ha.cf is too long for an invitation: ", "remove comments from it")
    return Invitation(content, _fingerprint(_encoded(content)))


def fits(content: Content, spare_bytes: int = _LINE_BREAKS_BYTES) -> bool:
    """Return True if every release can read an invitation of this size."""
    data = _encoded(content)
    return len(data) <= MAX_CONTENT_BYTES and len(_text(data, _LEVEL)) + spare_bytes < MAX_TEXT_BYTES


def _encoded(content: Content) -> bytes:
    try:  # msgspec omits a default only if it is the same object
        return msgspec.json.encode(replace(content, extras=NO_EXTRAS) if content.extras == NO_EXTRAS else content)
    except UnicodeEncodeError as error:
        raise InvitationError("a key is not UTF-8: ", "rotate the keys first (ha keys --help)") from error


def _text(data: bytes, level: int) -> str:
    check = hashlib.sha256(data).digest()[:CHECK_BYTES]
    return PREFIX + base64.urlsafe_b64encode(zlib.compress(data, level) + check).decode()


def read_invitation(text: str) -> Invitation:
    """Decode an invitation. Raises InvitationError if it is incomplete or damaged, or its files are invalid."""
    text = "".join("".join(line.partition("#")[0].split()) for line in text.split("\n"))  # mail breaks lines
    if len(text) > MAX_TEXT_BYTES or not text.startswith(PREFIX):
        raise InvitationError(f"invalid invitation: expected one line from `ha cluster invite`, starting with {PREFIX}")
    try:
        packed = base64.b64decode(text[len(PREFIX) :].encode(), altchars=b"-_", validate=True)
        unpacker = zlib.decompressobj()
        data = unpacker.decompress(packed[:-CHECK_BYTES], MAX_CONTENT_BYTES)
        whole = unpacker.eof and not unpacker.unconsumed_tail and not unpacker.unused_data
        if not whole or hashlib.sha256(data).digest()[:CHECK_BYTES] != packed[-CHECK_BYTES:]:
            raise InvitationError("the invitation is not whole: ", "copy all of it, to its last character")
        content = msgspec.json.decode(data, type=Content)
        if parse_ha_cf(content.ha_cf, "the invitation's ha.cf").cluster_layer == "corosync":
            content.read_corosync_conf().settings()
        else:
            parse_authkeys(content.authkeys, "the invitation's authkeys")
    except (binascii.Error, UnicodeError, zlib.error, msgspec.DecodeError, RecursionError) as error:
        raise InvitationError("the invitation is damaged: ", "copy all of it, to its last character") from error
    except (HaCfError, CorosyncConfError) as error:
        raise InvitationError("; ".join(error.problems)) from error
    except AuthKeysError as error:
        raise InvitationError(str(error)) from error
    return Invitation(content, _fingerprint(data), packed.startswith(_EARLIER_HEADER))


def _fingerprint(data: bytes) -> str:
    digits = hashlib.sha256(b"ha-cluster-fingerprint\0" + data).hexdigest()
    return "-".join(digits[at : at + 4] for at in range(0, 4 * FINGERPRINT_GROUPS, 4))


def same_fingerprint(given: str, known: str) -> bool:
    """Return True if the fingerprint that the operator typed equals `known`, ignoring case and separators."""
    plain = "".join(c for c in given.lower() if c.isalnum())
    return plain == known.replace("-", "")
