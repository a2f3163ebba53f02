# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests with real processes that need root or the programs of .ci/packages. Most run on hosts in network namespaces.

They share the fixtures in tests/real/support.
"""
