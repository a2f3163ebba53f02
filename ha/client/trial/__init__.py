# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha resource try`: the cluster validates, starts, monitors and stops a disabled resource, and fences nobody for it.

settings   what a trial adds to the configuration, and how that expires or is removed
planning   whether a trial can run, on which node, and which resources it must keep stopped
run        the trial's phases
abandoning the way out for a blocked resource whose agent cannot be repaired
"""
