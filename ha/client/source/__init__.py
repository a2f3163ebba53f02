# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the data that commands need: the CIB of the cluster or of a file, the local workers, and report archives."""
