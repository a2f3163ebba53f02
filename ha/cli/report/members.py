# SPDX-License-Identifier: GPL-2.0-or-later
"""The former name of `ha.client.source.member_evidence`."""

from ha.client.source.member_evidence import evidence_of_members

__all__ = ["evidence_of_members"]
