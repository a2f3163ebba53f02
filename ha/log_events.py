# SPDX-License-Identifier: GPL-2.0-or-later
"""The name by which the manual offers `ha.lib.log_events`."""

from ha.lib.log_events import *  # noqa: F403
