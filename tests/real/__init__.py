# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests with real processes on this machine. Files run side by side, so no two may use the same fixed port."""
