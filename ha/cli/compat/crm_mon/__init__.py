# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_mon`: show the cluster's status, once or continuously. The output is built by `ha.cli.render.monitor`.

command         options, and the live display
changes         when to redraw
background      --daemonize
external_agent  --external-agent
"""

from ha.cli.compat.crm_mon.command import main

__all__ = ["main"]
