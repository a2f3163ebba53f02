# SPDX-License-Identifier: GPL-2.0-or-later
"""The core of lrmd: decides when each operation runs, and what is reported to the crmd.

    RunOperation ──► the resource's queue ──► a slot ──► a job ──► result ──► crmd, record
                              ▲                                      │
                              └──── timer (recurring operations) ────┘

    building         `build`, which makes the Machine from its settings
    manager          the Machine: dispatches events
    requests         accepts, merges or rejects the crmd's requests
    resources        each resource's queue (`ha.lrm.model.queue`), and the records that survive a restart
    slots            limits how many operations run at once
    jobs             starts agents and tracks them while they run
    forwarding       passes the operations of fence devices to stonithd, and those of connections to connectd
    completion       reports and saves results, and retries after lrmd's own errors (`ha.lrm.model.own_errors`)
    checks           holds back the success of a start or monitor until the resource's check has decided
    check_trials     tries checks that are about to be configured
    excuses          drops the timeouts of monitors while the peer of a two-node cluster is not fenced
    recurring        schedules recurring operations
    watches          runs a monitor at once when the resource's process exits
    stop_escalation  saves evidence and kills processes after a failed stop
    cleanup          deletes a resource's history
    emergency_stop   stops all resources when the crmd cannot
    adoption         takes over the jobs and records of the previous lrmd
    alerts           runs alert agents
    drills           runs the job of a resource drill, and kills it before a start or stop
    metadata         caches agent metadata
    activities       derives each resource's current state
    units, unit_*    systemd units: `unit_services` has the operations on a unit with its parts, `units` those on one

Rules

* A result is sent, then saved, and only then is its job dropped. After a crash between any two steps, lrmd can send the
  result again and never reruns the agent.
* A request is identified by its user_data. A repeated request gets the same result and is not run twice.
* The newest membership view is saved before its first request runs (single DC).
"""
