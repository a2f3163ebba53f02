# SPDX-License-Identifier: GPL-2.0-or-later
"""The limits of a start and a reload, which rmd shares with the commands that wait for it."""

START_TIMEOUT_MS = 60_000
"""How long the workers may take to start."""
CHECK_TIMEOUT_MS = 60_000
"""The configuration check is killed this long after the latest reload request."""
