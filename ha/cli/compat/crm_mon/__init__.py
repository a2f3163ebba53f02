# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_mon`: the state of the cluster, once or for as long as one looks.

command         options, live display
changes         when to draw again
background      --daemonize
external_agent  --external-agent
sections        which parts are shown, and of what
history         the operation history
connectivity    what the attributes of ping resources mean
fences          the fencing history
bans            constraints that keep resources away
text_report     for people
html_report     the same as a page
xml_report      for programs
"""

from ha.cli.compat.crm_mon.command import main

__all__ = ["main"]
