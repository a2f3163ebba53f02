# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests of the cib and attrd workers as real processes."""
