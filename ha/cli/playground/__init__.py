# SPDX-License-Identifier: GPL-2.0-or-later
"""The name under which a running playground of release 0.1.0 powers a node on. The code is in `ha.playground`."""
