# SPDX-License-Identifier: GPL-2.0-or-later
"""Runners: small processes that run one agent at a time, and outlive the worker that requested the call.

Problem. A worker (lrmd, stonithd, haresources) may be killed at any moment. That must not interrupt an agent, run it
twice or lose its result.

Rule. The worker is never the agent's parent, and every step of a job is a file in the spool.

    worker ──fork, job ids──► runner ──spawn──► agent (own process group)
       ▲                       │ │
       └── "done", or its exit ┘ └── writes its claim and the result to the spool

A fork of Python costs more than most agents, so a runner takes further jobs while its agents leave no process in its
session. It never has two at once: its death must not cost more than one call.

* `spool` is the directory of jobs, claims, results and the worker's own records.
* `reserve` has the spare files with which the spool works on a full file system.
* `process` is the runner, which starts the agent, limits its time and output, and writes the result.
* `builtin` runs a job that is a function call, without a new process.
* `gate` lets an agent that starts a service have a session of its own.
* `pool` forks runners on demand, gives them jobs, and ends those that are idle.
* `runners` is the worker's side, which starts, awaits and kills jobs.
* `output` masks a job's secrets in what its agent printed.
* `places` has the agents' search paths and environment, and `secrets` the parameter values kept out of the CIB.
* `check_commands` finds the command of a resource's check, and `network_check` is the function for HTTP and TCP.

A job belongs to the process that creates its claim file, which is atomic. That is a runner, or a restarted
worker, which thereby revokes the job. So a job never runs twice, and the worker always learns if it did not run.

The spool is in the run directory, which a reboot empties. It only has to survive processes, so nothing is fsynced. This
package does not interpret agents or their results.
"""
