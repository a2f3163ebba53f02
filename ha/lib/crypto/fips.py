# SPDX-License-Identifier: GPL-2.0-or-later
"""Detects FIPS mode, in which the system's OpenSSL offers only the algorithms that FIPS 140 approves."""

from __future__ import annotations

import _hashlib

MIN_HMAC_KEY_BYTES = 14
"""NIST SP 800-131A requires 112 bits."""


def is_enabled() -> bool:
    """Return True if the OpenSSL that Python is linked to is in FIPS mode. That is fixed when a process starts."""
    return bool(_hashlib.get_fips_mode())
