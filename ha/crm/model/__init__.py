# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd's values and formats: the options that it needs, the status section, operation history and alerts."""

FEATURE_SET = "3.19.5"
"""The CRM feature set, in Pacemaker's numbering, whose formats of graphs and history the crmd writes."""

PROTOCOL_VERSION = "3.19.5.6"
"""The version of all that nodes send to each other. Each release raises it, and 0.5.0 has "3.19.5".

A crmd sends it as `feature_set` in the election, and publishes it as the node attribute #feature-set. Whatever needs
all nodes to be upgraded asks this number, and has no flag of its own. It is not a `crm_feature_set`, by which agents,
pcs and crmsh choose their syntax.
"""

COMPATIBLE_WITH = "2.1.5"
"""The Pacemaker release whose tools and formats ours match. crmsh reads it in dc-version to decide how it writes."""
