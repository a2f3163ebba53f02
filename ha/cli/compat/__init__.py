# SPDX-License-Identifier: GPL-2.0-or-later
"""Pacemaker's and Heartbeat's tools. Their options, exit codes and output for programs are those of the originals."""
