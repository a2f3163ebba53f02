# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_resource`: query resources, move them, change their parameters, and clear their failures.

command      options, and the dispatch to a handler
session      the options and the CIB, as passed to each handler
listing      resources, definitions, locations and operation history
relations    the constraints that affect a resource
in_xml       the XML output of the queries
constraints  --move, --ban, --clear
parameters   instance attributes, meta-attributes, utilization
operations   --cleanup, --refresh, --delete, --fail, --wait
restart      --restart
agents       classes, providers, agents, metadata
manual       --validate and --force-*, which run the agent directly
agent_run    one run of an agent, and its report
digests      --digests
why          --why
"""

from ha.cli.compat.crm_resource.command import main

__all__ = ["main"]
