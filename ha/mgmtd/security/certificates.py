# SPDX-License-Identifier: GPL-2.0-or-later
"""Creates a self-signed certificate for mgmtd. Needs nothing of the extra `web`."""

from __future__ import annotations

import datetime
import hashlib
import ipaddress
import os
import re
import socket
from collections.abc import Sequence
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from msgspec import Struct

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib import whole_file
from ha.mgmtd.security.certificate_files import CertificateFiles, certificate_files, default_certificate_files
from ha.mgmtd.security.self_signed import self_signed
from ha.mgmtd.settings import Settings
from ha.rmd.io.directories import cluster_owner
from ha.root import Root

DEFAULT_DAYS = 825
"""The longest validity that Apple's systems accept."""
MAX_DAYS = 3650
_LABEL = r"[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?"
_DNS_NAME = re.compile(rf"(?=.{{1,253}}\Z)(?![0-9.]+\Z){_LABEL}(\.{_LABEL})*")


class NewCertificate(Struct, frozen=True):
    files: CertificateFiles
    names: list[str]
    fingerprint: str
    """SHA-256, as browsers show it."""
    expires: datetime.datetime


def create_certificate(
    root: Root, settings: Settings, names: Sequence[str] = (), *, days: int = DEFAULT_DAYS, force: bool = False
) -> NewCertificate:
    """Write a new key and a self-signed certificate for `names` and the node's own names. Raises ClientError."""
    files = certificate_files(root, settings) or default_certificate_files(root)
    for name in names:
        if _subject_name(name) is None:
            raise ClientError(Exit.USAGE, f"invalid name {name[:260]!r}: expected a host name or an IP address")
    if not force and (existing := next(filter(os.path.lexists, files), None)):
        raise ClientError(Exit.EXISTS, f"{existing} exists already", "to replace certificate and key, add --force")
    own = [root.node_name(), socket.gethostname(), *settings.hosts, settings.listen.host]
    found = map(_subject_name, [*names, *own, "localhost", "127.0.0.1", "::1"])
    subjects = list(dict.fromkeys(each for each in found if each is not None))
    key_text, certificate = self_signed(subjects, days)
    _write(root, files, certificate.public_bytes(serialization.Encoding.PEM), key_text)
    fingerprint = hashlib.sha256(certificate.public_bytes(serialization.Encoding.DER)).digest().hex(":").upper()
    return NewCertificate(files, names_in(certificate), fingerprint, expiry_of(certificate))


def names_in(certificate: x509.Certificate) -> list[str]:
    """Return the host names and addresses for which a certificate is valid."""
    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return []
    return [str(each.value).lower() for each in names if isinstance(each, x509.DNSName | x509.IPAddress)]


def expiry_of(certificate: x509.Certificate) -> datetime.datetime:
    """Return the end of its validity. cryptography before 42 has only the attribute without a time zone."""
    found: datetime.datetime | None = getattr(certificate, "not_valid_after_utc", None)
    return found or certificate.not_valid_after.replace(tzinfo=datetime.UTC)


def _subject_name(text: str) -> x509.GeneralName | None:
    try:
        address = ipaddress.ip_address(text.removeprefix("[").removesuffix("]"))
    except ValueError:
        name = text.lower().removesuffix(".")
        return x509.DNSName(name) if _DNS_NAME.fullmatch(name) else None
    return None if address.is_unspecified else x509.IPAddress(ipaddress.ip_address(address.packed))  # no zone


def _write(root: Root, files: CertificateFiles, certificate: bytes, key: bytes) -> None:
    try:
        for folder in (files.key.parent, files.certificate.parent):
            _make_folder(folder)
        is_one_file = files.key == files.certificate
        whole_file.replace(files.key, key + certificate if is_one_file else key)
        if owner := cluster_owner(root):
            os.chown(files.key, *owner, follow_symlinks=False)
        if not is_one_file:
            whole_file.replace(files.certificate, certificate, mode=0o644)
    except OSError as error:
        remedy = "run this as root" if isinstance(error, PermissionError) else ""
        raise ClientError(
            Exit.CANNOT_CREATE, f"cannot write to {files.key.parent}: {error.strerror}", remedy
        ) from error


def _make_folder(folder: Path) -> None:
    """Create missing folders so that mgmtd's user can enter them, whatever the umask."""
    if not folder.is_dir():
        _make_folder(folder.parent)
        folder.mkdir()
        folder.chmod(0o755)
