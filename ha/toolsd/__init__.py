# SPDX-License-Identifier: GPL-2.0-or-later
"""toolsd makes commands start quickly, by forking them from a worker that has their modules loaded.

Most of a tool's time goes into starting Python and importing, and agents call tools very often. So the first line of a
served command names a small C client as its interpreter, which contacts the node's toolsd. toolsd forks a process that
takes on the caller's user, groups, directory, limits, environment and streams, runs the tool, and sends the exit code.
If toolsd is absent, slow or refuses, the client runs the command in Python as usual. Nothing depends on this worker.

toolsd runs as long as the node, so that the first command after a pause is quick too. Between an upgrade and its reload
it refuses all calls, so that a command always runs the installed code.

request    what the client sends (ha/cli/server/client.c, compiled by init/quick-commands)
calls      which calls are served
listener   accepts calls and forks
caller     the forked process takes on the caller's identity
daemon     the worker, which imports the served commands

    client                      toolsd                  forked process
      │── request ────────────────┼─ fork ────────────────►│ takes on the caller's identity
      │◄──────────────── its process id ───────────────────│
      │── GO, streams ────────────────────────────────────►│ runs the tool; the client no longer falls back
      │◄──────────────── exit code ────────────────────────│

Prior art: Mercurial's command server and its client chg.
"""
