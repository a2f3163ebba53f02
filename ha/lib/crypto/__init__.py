# SPDX-License-Identifier: GPL-2.0-or-later
"""The algorithms that FIPS mode concerns. All other code uses SHA-256, or an MD5 that a foreign format prescribes.

fips       whether this process runs in FIPS mode
ciphers    the ciphers of the packets between nodes
checksum   the checksum of the CIB and of pair files
libcrypto  the binding to the system's OpenSSL, which those two use in FIPS mode
blake2b    the checksum in Python, where no library offers it

tests/architecture/test_approved_algorithms.py lists every use of an algorithm that FIPS 140 does not approve.
"""
