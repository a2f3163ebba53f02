# SPDX-License-Identifier: GPL-2.0-or-later
"""What XML can hold (XML 1.0, section 2.2)."""

from __future__ import annotations

NOT_XML = "[\\x00-\\x08\\x0b\\x0c\\x0e-\\x1f\ud800-\udfff\ufffe\uffff]"
"""A character that it cannot, as a regular expression; compiled by who needs it, as commands load this. (The few that
it cannot, not all but the many that it can: that one takes ten times as long to compile.)"""
