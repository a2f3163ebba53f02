# SPDX-License-Identifier: GPL-2.0-or-later
"""Creates actions, orders them, and propagates the consequences of the orderings."""
