# SPDX-License-Identifier: GPL-2.0-or-later
"""The names of the CIB's top-level containers, and of the sections of its configuration."""

from __future__ import annotations

CONTAINERS = ("configuration", "status")
SECTIONS = (
    "crm_config", "nodes", "resources", "constraints", "rsc_defaults", "op_defaults", "fencing-topology", "acls",
    "tags", "alerts",
)  # fmt: skip
