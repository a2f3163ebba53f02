# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests that follow the pages of the manual and compare the output."""
