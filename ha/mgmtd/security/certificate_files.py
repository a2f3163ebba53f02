# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether mgmtd uses TLS, and with which files. Needs nothing of the extra `web`."""

from __future__ import annotations

import os
from pathlib import Path
from typing import NamedTuple

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.mgmtd.settings import Address, Settings
from ha.root import Root


class CertificateFiles(NamedTuple):
    certificate: Path
    key: Path


def default_certificate_files(root: Root) -> CertificateFiles:
    return CertificateFiles(root.config_dir / "mgmtd" / "certificate.pem", root.config_dir / "mgmtd" / "key.pem")


def certificate_files(root: Root, settings: Settings) -> CertificateFiles | None:
    """Return the files that mgmtd.cf names, else the default ones if one of them exists. None means plain HTTP."""
    if settings.certificate is not None and settings.key is not None:
        return CertificateFiles(settings.certificate, settings.key)
    default = default_certificate_files(root)
    return default if any(map(os.path.lexists, default)) else None


def require_tls_beyond_loopback(address: Address, files: CertificateFiles | None) -> None:
    """Raise ClientError if tokens would cross the network in clear text."""
    if files is None and not address.is_loopback:
        raise ClientError(
            Exit.CONFIGURATION,
            f"refusing to listen on {address} without TLS, because tokens would cross the network unencrypted. ",
            "Listen on loopback, or create a certificate first: ha web certificate",
        )
