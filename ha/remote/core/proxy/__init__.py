# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves Pacemaker's tools on remote hosts, by translating their IPC messages into those of our workers.

pacemaker-remoted offers the sockets of Pacemaker's daemons on its host, and forwards what the tools write to them.

    router          sessions, queues and limits; the entry point
    calls           one request of a tool, and the ways to answer it
    tasks           runs a request's handler, a generator, while it waits for our workers
    *_server        the handlers, one module for each of Pacemaker's daemons
    access          ACLs for changes that other workers make on a host's behalf
    stock_schema    makes the CIB pass the schemas of the tools
    followers       notifies a running crm_mon that the CIB has changed
    shutdown        the daemon's own request to shut down

Trust. Without `enable-acl`, a remote host may read and change the whole CIB. With it, every request runs as the user
that is named like the node, whatever user the host claims.

Source: Pacemaker 2.1.5 and 3.0.2 (lib/lrmd/proxy_common.c and the client libraries). The messages used here are the
same in both.
"""
