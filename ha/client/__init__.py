# SPDX-License-Identifier: GPL-2.0-or-later
"""The Python API for operating a cluster. The `ha` command and mgmtd are thin layers over it. This is its map.

Functions take the node's `ha.root.Root`, return typed records, and raise `errors.ClientError`. They never print. A
change is proposed first, which changes nothing, and then committed (`proposals`).

Imports point down this list, which pyproject.toml enforces. The entries with a star have names that later releases
keep (docs/reference/python.md), so they cannot move. Other code belongs in a package, and not at this level.

Changing the cluster:

    alerts *         configures alerts, and sends them
    explanation *    why a resource runs where it does, and which change would move or start it
    fencing *        configures fence devices, fences nodes, and forces quorum
    rehearsal *      predicts what a failure would do
    remote_nodes *, resources *, constraints *, nodes *, options *      the verbs for one kind of object each
    acceptances *    accepts warnings, and reopens them
    configuration *, exporting *, history *                             the whole configuration, and earlier ones
    trial            starts and stops a disabled resource once, as a test
    node_states, resource_list      the most frequent verbs of `nodes` and `resources`, which need fewer modules
    proposals *      what the verbs share: propose, then commit
    temporary_moves  removes the constraints of a move when the move has ended
    changes *        plans an edit, writes it, and waits for the outcome
    outages          refuses a change that would cause an outage that nobody asked for
    check_trial      tries the checks and the parameters that a plan changes, before it is written
    drill            asks the standby nodes whether they could run the resources
    plan             predicts the actions that an edit causes
    editing          edits a CIB, also for Pacemaker's tools

Observing it:

    health           whether a load balancer may use this node
    metrics          for a monitoring system
    status *         what runs where, and what is wrong
    timeline *       what happened in an incident
    forecast         what would happen if a node failed now; the engine of the rehearsal
    agents *, log *  the installed agents; the cluster's log
    check *          mistakes in the node's files and in the CIB
    fence_state      whether nodes can be fenced, and which were

Access to the node:

    secrets          secret parameters: which they are, how they are masked, and where they are stored
    tokens *         the tokens and roles of the HTTP API
    source           reads the CIB, the logs and the workers
    process          a command's clock, signals, log and remote shell
    errors *, exit_codes, problems      the exception, its codes, and the record of a problem

What needs root on the nodes' machines is in `ha.admin`, and what only the console needs is in `ha.mgmtd`.
"""
