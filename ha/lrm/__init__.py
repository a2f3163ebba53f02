# SPDX-License-Identifier: GPL-2.0-or-later
"""lrmd, the local resource manager: runs resource agents and alert agents on this node for the crmd."""
