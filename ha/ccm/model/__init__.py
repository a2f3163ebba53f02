# SPDX-License-Identifier: GPL-2.0-or-later
"""ccm's data: its durable state (`state`), and a tie-breaker's record (`register`) and test result (`proof`).

`quorum` has the quorum rules, which the forecast of a failure applies too.
"""

from ha.ccm.model.state import STATE_LIMIT_BYTES, STATE_NAME, State, StateError, decode, encode, load

__all__ = ["STATE_LIMIT_BYTES", "STATE_NAME", "State", "StateError", "decode", "encode", "load"]
