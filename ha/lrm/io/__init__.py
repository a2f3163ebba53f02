# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O adapter of lrmd: finds agents on disk and runs them under runners, and controls systemd units."""
