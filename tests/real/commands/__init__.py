# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests of `ha` and the Pacemaker-style tools as processes, mostly against a running cluster."""
