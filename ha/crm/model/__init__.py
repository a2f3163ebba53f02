# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd's values and formats: the options that it needs, the status section, operation history and alerts."""

FEATURE_SET = "3.19.5"
"""The CRM feature set, in Pacemaker's numbering, whose formats of graphs and history the crmd writes."""

COMPATIBLE_WITH = "2.1.5"
"""The Pacemaker release whose tools and formats ours match. crmsh reads it in dc-version to decide how it writes."""
