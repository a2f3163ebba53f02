# SPDX-License-Identifier: GPL-2.0-or-later
"""The kit for work on several nodes."""
