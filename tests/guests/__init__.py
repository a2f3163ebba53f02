# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests that need a kernel of their own, and so boot a QEMU guest. Only `make release-check` runs them."""
