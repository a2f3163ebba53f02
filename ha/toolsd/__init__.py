# SPDX-License-Identifier: GPL-2.0-or-later
"""Tools that need not start: on a node that runs, they are forked from a worker that has everything loaded.

Most of a tool's time is Python's start and its imports, and shells call tools by the hundred. So the first line of a
served command names a small client as its interpreter, which asks the node's `toolsd`. That forks a process which
becomes what the caller is (its user, groups, directory, limits, environment, open streams), does the tool's work, and
tells its exit code. Where there is no toolsd, or it refuses, or does not answer at once, Python executes the command as
usual: nothing ever depends on this worker.

request    what the calling process sends (ha/cli/server/client.c, compiled by init/quick-commands)
calls      which calls are served
desk       the worker's side: takes calls in, forks
caller     the forked process becomes the caller
preload    what tools import, loaded before
daemon     the worker

    client                      toolsd                  forked process
      │── request ────────────────┼─ fork ────────────────►│ becomes the caller
      │◄──────────────── its process id ───────────────────│
      │── GO, streams ────────────────────────────────────►│ from here on it does the work, and nobody else
      │◄──────────────── exit code ────────────────────────│

Prior art: Mercurial's command server and its client chg.
"""
