# SPDX-License-Identifier: GPL-2.0-or-later
"""The syntax that our one grammar accepts and Pacemaker's schemas reject.

misfit     one kind of such syntax, and how to find it
table      every kind, by the schemas that reject it
rewrites   the same meaning in syntax that Pacemaker accepts
guard      refuses a write that adds such syntax to a CIB of pacemaker-4.0
fitting    rewrites a whole CIB for a release of Pacemaker
"""
