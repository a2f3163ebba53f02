# SPDX-License-Identifier: GPL-2.0-or-later
"""What the cluster manager knows about its own two database agents, and about their records in the CIB."""

from __future__ import annotations

POSTGRESQL = ("PostgreSQL", "ocf", "heartbeat")
MARIADB = ("MariaDBReplication", "ocf", "heartbeat")
AGENTS = (POSTGRESQL, MARIADB)
"""Each as its type, class and provider."""
NEEDS_PRIMARY_SCORE = -1
"""The promotion score of a sound replica that can take over only while the former primary's server still answers."""
