# SPDX-License-Identifier: GPL-2.0-or-later
"""Deciding again and again on one CIB that changes by diffs: what need not be decided anew."""
