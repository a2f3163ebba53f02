# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha resource drill`: asks every node that may run a resource whether it could, and starts nothing.

Problem. A standby differs from the active node in much that is harmless, because the resource and its predecessors
create files, volumes and addresses where they run. And validate-all fails for some healthy services.

Rule. The nodes only collect facts (`ha.drill`). What a standby lacks is a finding if the reference, which is the node
with the running resource, has it without the resources' help. If a program fails on a standby, the reference runs it as
a control, without the mounts and addresses that the standby lacks. The running service shows what it uses, and a
standby is compared with the reference in those things alone.

    model       the result
    tasks       which resources are drilled on which nodes                          pure
    supplies    what a resource and its predecessors create                         pure
    places      whether a missing file is a difference                              pure
    judging     the controls that are needed, and the findings                      pure
    networks    which addresses two nodes share, and what a predecessor adds        pure
    inquiries   what the nodes are asked about a running service                    pure
    differences how a standby differs in what that service uses                     pure
    databases   how the nodes of PostgreSQL differ from its primary                 pure
    versions    the order of packages' versions                                     pure
    nodes       how the nodes differ in their clocks and in the cluster's files     pure
    wording     the phrases that findings share                                     pure
    asking      has the nodes run their jobs
    recording   merges results into the shared record (`ha.client.status.drills`)    pure
    running     one drill
    background  repeats the drill when it is due

`changed_parameters` uses the same jobs to validate a change before it is written. `trial_actions` has lrmd call
validate-all outside the sandbox, for a trial or a new resource.
"""
