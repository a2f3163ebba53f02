# SPDX-License-Identifier: GPL-2.0-or-later
"""The forecast: what the cluster would do if one of its nodes failed now. Nothing is changed.

record        what the status shows of it
background    keeps the stored forecast current, on the DC
"""
