# SPDX-License-Identifier: GPL-2.0-or-later
"""toolsd has the commands' modules loaded. It forks the commands from them, and the slow checks of readiness.

Most of a tool's time goes into starting Python and importing, and agents call tools very often. So the first line of a
served command names a small C client as its interpreter, which contacts the node's toolsd. toolsd forks a process that
takes on the caller's user, groups, directory, limits, environment and streams, runs the tool, and sends the exit code.
If toolsd is absent, slow or refuses, the client runs the command in Python as usual. After one of the agents' tools,
the process stays for a while as a spare, which serves further calls without a fork.

toolsd runs as long as the node, so that the first command after a pause is quick too. Between an upgrade and its reload
it refuses all calls, so that a command always runs the installed code.

request       what the client sends (ha/cli/server/client.c, compiled by init/quick-commands)
calls         which calls are served
listener      accepts calls, and forks or passes them to a spare
call_process  the life of the forked process
caller        one call in that process: the caller's identity, streams and exit code

    client                      toolsd                  forked process
      │── request ────────────────┼─ fork ────────────────►│ takes on the caller's identity
      │◄──────────────── its process id ───────────────────│
      │── GO, streams ────────────────────────────────────►│ runs the tool; the client no longer falls back
      │◄──────────────── exit code ────────────────────────│

Prior art: Mercurial's command server and its client chg.

The slow checks run in processes of their own, each of which calls one producer. A producer stores a shared record in
attrd for the status to read. Without toolsd the records expire, and readiness is "not checked". No service depends on
this worker.

model             the producers, and the requests of the core
core              when each producer is called
background        samples the CIB's generation and the watched files, and forks
producer_process  the forked process calls a producer
daemon            the worker, which imports the served commands
"""
