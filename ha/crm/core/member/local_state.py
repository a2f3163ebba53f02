# SPDX-License-Identifier: GPL-2.0-or-later
"""The parts of a member that many other parts use, as one constructor argument."""

from __future__ import annotations

import msgspec

from ha.crm.core.member.cold_start import ColdStart
from ha.crm.core.member.configuration import KnownConfiguration
from ha.crm.core.member.context import Context
from ha.crm.core.member.feature_sets import FeatureSets
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.role import Role
from ha.crm.core.member.timeline import Timeline


class LocalState(msgspec.Struct, frozen=True, kw_only=True):
    """What this node knows about itself and the cluster, whether or not it is the DC.

    A constructor takes the fields that its part uses, and does not keep the record.
    """

    context: Context
    membership: Membership
    role: Role
    feature_sets: FeatureSets
    configuration: KnownConfiguration
    cold_start: ColdStart
    timeline: Timeline
