# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_resource`: look at resources, move them, change their parameters, clean up after them.

command      options, and which order they amount to
session      the CIB, the model made of it, and the other workers, as an order needs them
listing      what there is and where it runs
relations    what ties it to nodes and to others
in_xml       what these tell, for programs
constraints  move, ban, clear
parameters   instance attributes, meta-attributes, utilization
orders       cleanup, refresh, delete, fail, wait
restart      stop and start again
agents       classes, providers, agents, meta-data
manual       --validate, --force-start and its like: the agent is run here and now
agent_run    one run of an agent, and its report
digests      by which a changed definition is noticed
why          why a resource is where it is
"""

from ha.cli.compat.crm_resource.command import main

__all__ = ["main"]
