# SPDX-License-Identifier: GPL-2.0-or-later
"""Twin runs: one scenario is played on lab hosts against Pacemaker and against us, and the outcomes are compared.

docs/internals/twin-runs.md describes the commands, and README.md the files in scenarios/.

scenario    reads a scenario's file
script      the language of its steps
cluster     the lab hosts with one of the three stacks, and their power switch
agents/     the resource, fence and alert agents, which record their calls
calls       reads those records, and describes them without depending on the order of independent calls
status      the facts that crm_mon reports
player      plays a scenario, and returns its outcome as text
subjects    what the scenarios must cover
test_twins  plays each scenario as a test
"""
