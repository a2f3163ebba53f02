# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests of rmd, apphbd, the watchdog, logd and the worker shell as real processes."""
