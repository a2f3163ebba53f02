# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha report` and `crm_report`: collect the logs and configuration of an incident into one archive, without secrets.

settings_files  mask the node's configuration files             pure
cibs            mask a CIB; `digests` keeps it fit for a replay  pure
evidence        collect one node's files
making          collect from all nodes, and write the report

The archive format is `ha.client.source.report_archive`; `ha.client.source.member_evidence` fetches other nodes' files.
"""
