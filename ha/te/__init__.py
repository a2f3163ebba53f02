# SPDX-License-Identifier: GPL-2.0-or-later
"""The transition engine (tengine): executes the scheduler's transition graphs on the DC."""
