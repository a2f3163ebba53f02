# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha report` (and `crm_report`): the evidence of an incident in one file, with no secret in it.

masking   which values are secret, and texts without them     pure
evidence  what a node has to show
making    the report of a whole cluster

The tar file is `ha.client.source.report_archive`; `ha.client.source.member_evidence` fetches the other nodes' parts.
"""
