# SPDX-License-Identifier: GPL-2.0-or-later
"""attrd: manages transient node attributes, such as fail counts and promotion scores."""
