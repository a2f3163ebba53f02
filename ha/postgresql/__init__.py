# SPDX-License-Identifier: GPL-2.0-or-later
"""The agent ocf:heartbeat:PostgreSQL and the command `ha-postgresql`, for Debian's PostgreSQL 15 and later.

The stock agent pgsql checks and stops the server. This package adds the steps that pgsql leaves to the operator: the
first copy, a safe choice of the next primary, and the return of a former one. Six rules keep acknowledged writes:

1. A commit waits for one replica, so two servers have it. The agent asks the server whether that is in effect.
2. A promotion needs the answers of all servers but one, so one of those two answers. The promoted server first
   fetches what it lacks from the most advanced.
3. A server always starts as a replica without a connection. It connects to a primary only if that has all of its WAL,
   because a diverged replica would confirm commits that it has not received. Otherwise it is rewound first.
4. A primary commits without a replica only while the CIB marks it as the sole copy. No other server is promoted
   without the answer of a marked one.
5. A stray is a server on a timeline that the agent did not make, and that the others lack. It counts as not answering,
   and is never rewound.
6. A copy of the data is promoted only after it has streamed, or if it is marked.

The agent runs during a failover, so it imports little, and reaches the cluster only through Pacemaker's commands.

positions   where a server's WAL ends, and rules 2, 3, 5 and 6 as pure functions
settings    rule 1 as pure functions
server      the local server's files and programs, and queries to any server
cluster     promotion scores, and the mark of the sole copy
timelines   the records of the cluster's own timelines, and the search for strays
replica     following a primary, and the rewind
primary     promotion, demotion, and committing alone
agent       the OCF actions
command     `ha-postgresql`
"""
