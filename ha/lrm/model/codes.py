# SPDX-License-Identifier: GPL-2.0-or-later
"""Exit codes of agents. Source: OCF Resource Agent API 1.1; LSB 5.0, chapter 22.2."""

from __future__ import annotations

from ha.cib.language import history

SUCCESS = history.OK
ERR_GENERIC = history.GENERIC_ERROR
ERR_ARGS = history.INVALID_PARAMETER
ERR_UNIMPLEMENTED = history.UNIMPLEMENTED
ERR_PERM = history.INSUFFICIENT_PRIVILEGES
ERR_INSTALLED = history.NOT_INSTALLED
ERR_CONFIGURED = history.NOT_CONFIGURED
NOT_RUNNING = history.NOT_RUNNING
RUNNING_PROMOTED = history.RUNNING_PROMOTED
FAILED_PROMOTED = history.FAILED_PROMOTED
DEGRADED = history.DEGRADED
DEGRADED_PROMOTED = history.DEGRADED_PROMOTED
WITHOUT_DEGRADATION = history.WITHOUT_DEGRADATION

NO_FAILURES = frozenset({SUCCESS, NOT_RUNNING, RUNNING_PROMOTED, DEGRADED, DEGRADED_PROMOTED})
"""The codes that do not count as failures when an operation has no expected code."""
