# SPDX-License-Identifier: GPL-2.0-or-later
"""The agent ocf:heartbeat:PostgreSQL and the command `ha-postgresql`, for Debian's PostgreSQL 15 and later.

The agent starts, checks, promotes, demotes, rewinds and stops the server. Seven rules keep acknowledged writes:

1. A commit waits for one replica, so two servers have it. The agent asks the server whether that is in effect.
2. A promotion needs the answers of all servers but one, so one of those two answers. The promoted server first
   fetches what it lacks from the most advanced. In a pair, it must have caught up with the other since its start.
3. A server always starts as a replica without a connection. It connects to a primary only if that has all of its WAL,
   because a diverged replica would confirm commits that it has not received. Otherwise it is rewound first.
4. A primary commits without a replica only while the CIB marks it as the sole copy. No other server is promoted
   without the answer of a marked one.
5. A stray is a server on a timeline that the agent did not make, and that the others lack. It counts as not answering,
   and is never rewound.
6. A copy of the data is promoted only after it has streamed, or if it is marked.
7. A server counts in an election only after it has replayed its own WAL, because its position is too low until then.

A server that answers is alive, even with a refusal. A monitor reports what would keep a failover from working, and the
score of a replica says whether it could replace the primary now.

The agent runs during a failover, so it imports little, and reaches the cluster only through Pacemaker's commands.

Pure functions:

positions   where a server's WAL ends, and rules 2, 3, 5 and 6
election    whether a server may be promoted, and the promotion scores
settings    rule 1
health      the warnings of a monitor
control     the control file

Access to the outside, which the tests replace with a fake:

clock         waiting
server        the local server's files, programs and processes
surroundings  the environment that Debian gives a server
queries       SQL for any server
wal           WAL files, and the archive
cluster       the scores in the cluster, and the mark of the sole copy

The agent's steps:

memory      what one action passes on to the next
stopping    a stop within a time limit
timelines   the records of the cluster's own timelines, and the search for strays
rewinding   the rewind
archiving   the program that archives what a former primary has left
candidacy   the facts for the decision about a promotion
replica     starting, following a primary, and rating
primary     promotion, demotion, and committing alone
monitoring  the monitor
agent       the OCF actions

`ha-postgresql`:

command      the command line
setup        the set-up of the servers
examination  what the set-up cannot carry over, as pure functions
inventory    the facts for that examination, which the resource drill repeats
needs        those facts that are compared between nodes
access_files pg_hba.conf and pg_ident.conf
rollback     the way back after a failed set-up
copying      a new copy of the data
wal_folder   the link for pg_wal in a copy
status       the table of the servers
"""
