# SPDX-License-Identifier: GPL-2.0-or-later
"""Detects FIPS mode, in which the system's OpenSSL offers only the algorithms that FIPS 140 approves."""

from __future__ import annotations

import _hashlib

from ha.lib import proc

KERNEL_FLAG = proc.PROC / "sys/crypto/fips_enabled"
MIN_HMAC_KEY_BYTES = 14
"""NIST SP 800-131A requires 112 bits."""


def is_enabled() -> bool:
    """Return True if the OpenSSL that Python is linked to is in FIPS mode. That is fixed when a process starts."""
    return bool(_hashlib.get_fips_mode())


def is_enabled_in_kernel() -> bool:
    """Return True if the machine has booted in FIPS mode. A Python with its own OpenSSL does not follow that."""
    try:
        return proc.read_text(KERNEL_FLAG) == "1"
    except FileNotFoundError:  # the kernel is built without that mode
        return False
