# SPDX-License-Identifier: GPL-2.0-or-later
"""The refusal of a change that would cause an outage."""
