# SPDX-License-Identifier: GPL-2.0-or-later
"""The names by which other processes find rmd's control socket, and supervisorctl its configuration."""

from __future__ import annotations

CLIENT_CONFIGURATION = "supervisorctl.conf"
SOCKET = "supervisor"
