# SPDX-License-Identifier: GPL-2.0-or-later
"""The TLS settings of every client that verifies its server. They are the same under each supported Python."""

from __future__ import annotations

import ssl


def verifying_context(ca_file: str = "") -> ssl.SSLContext:
    """Return a context that trusts the authorities in this file, or else those of the system. Raises OSError."""
    context = ssl.create_default_context(cafile=ca_file or None)
    # Python 3.13 sets both flags. The first rejects the CA of a plain `openssl req -x509`, which curl and etcd accept.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    return context
