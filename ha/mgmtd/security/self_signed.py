# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes a P-256 key and its self-signed certificate.

The OpenSSL inside `cryptography` is not validated, so in FIPS mode the system's `openssl` command does it.
"""

from __future__ import annotations

import datetime
import shutil
import subprocess
from collections.abc import Sequence

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.crypto import fips
from ha.runner.places import SYSTEM_PATH

MAX_COMMON_NAME = 64
_BEGIN = b"-----BEGIN CERTIFICATE-----"
_REQUEST = """\
[req]
prompt = no
distinguished_name = name
x509_extensions = extensions
[name]
CN = {name}
[extensions]
subjectAltName = {subjects}
basicConstraints = critical, CA:FALSE
extendedKeyUsage = serverAuth
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid:always
"""


def self_signed(subjects: Sequence[x509.GeneralName], days: int) -> tuple[bytes, x509.Certificate]:
    """Return a new key in PEM format, and its certificate for these names and addresses. Raises ClientError."""
    name = str(subjects[0].value)[:MAX_COMMON_NAME]
    return (_by_command if fips.is_enabled() else _by_library)(name, subjects, days)


def _by_library(name: str, subjects: Sequence[x509.GeneralName], days: int) -> tuple[bytes, x509.Certificate]:
    key = ec.generate_private_key(ec.SECP256R1())
    owner = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    begins = datetime.datetime.now(datetime.UTC) - datetime.timedelta(hours=1)  # a client's clock may be behind
    certificate = (
        x509.CertificateBuilder()
        .subject_name(owner)
        .issuer_name(owner)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(begins)
        .not_valid_after(begins + datetime.timedelta(days=days))
        .add_extension(x509.SubjectAlternativeName(subjects), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    text = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return text, certificate


def _by_command(name: str, subjects: Sequence[x509.GeneralName], days: int) -> tuple[bytes, x509.Certificate]:
    """The certificate is valid only from now on, because OpenSSL before 3.4 has no option for an earlier time."""
    if (program := shutil.which("openssl", path=SYSTEM_PATH)) is None:
        text = "in FIPS mode the command openssl makes the certificate, and it is missing"
        raise ClientError(Exit.NOT_INSTALLED, text, "install the package openssl")
    listed = ", ".join(f"{'IP' if isinstance(each, x509.IPAddress) else 'DNS'}:{each.value}" for each in subjects)
    arguments = "req -x509 -config /dev/stdin -newkey ec -pkeyopt ec_paramgen_curve:P-256 -sha256 -nodes -keyout -"
    request = _REQUEST.format(name=name, subjects=listed).encode()
    command = [program, *arguments.split(), "-days", str(days)]
    done = subprocess.run(command, input=request, capture_output=True, check=False)
    key, _, certificate = done.stdout.partition(_BEGIN)
    if done.returncode or not key or not certificate:
        raise ClientError(Exit.ERROR, f"openssl could not make the certificate: {done.stderr.decode(errors='replace')}")
    return key, x509.load_pem_x509_certificate(_BEGIN + certificate)
