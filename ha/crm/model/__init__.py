# SPDX-License-Identifier: GPL-2.0-or-later
"""What the crmd knows: cluster options, the status section's form, operation history, the takeover grace."""

FEATURE_SET = "3.19.5"
"""The CRM feature set whose graph and history forms we write (Pacemaker's numbering)."""

COMPATIBLE_WITH = "2.1.5"
"""The Pacemaker release whose tools and formats ours match. crmsh reads it in dc-version to decide how it writes."""
