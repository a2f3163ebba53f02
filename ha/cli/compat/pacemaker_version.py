# SPDX-License-Identifier: GPL-2.0-or-later
"""The Pacemaker release whose commands and schemas the compatible tools implement. pcs and crmsh compare it."""

COMPATIBLE_VERSION = "2.1.5"
FEATURES = (
    "acls", "cibsecrets", "corosync-ge-2", "generated-manpages", "lha", "lsb", "lsb-agents", "monotonic", "remote",
    "service", "systemd",
)  # fmt: skip
"""Our optional features, by the names of Pacemaker's builds. `lha` means cluster-glue's fence plug-ins."""
