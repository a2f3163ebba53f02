# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes a self-signed certificate that expires on a chosen day."""

from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec


def certificate_and_key(days_left):
    """Return both as PEM. With a negative number, the certificate has expired."""
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=shop")
    end, pem = datetime.now(UTC) + timedelta(days=days_left), serialization.Encoding.PEM
    made = x509.CertificateBuilder(name, name, key.public_key(), 1, end - timedelta(days=365), end)
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return made.sign(key, hashes.SHA256()).public_bytes(pem).decode(), private.decode()
