# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the CIB's configuration section, and detects definitions that changed after their operations ran."""
