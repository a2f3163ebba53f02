# SPDX-License-Identifier: GPL-2.0-or-later
"""The core of connectd. docs/internals/remote-nodes.md has its rules.

connectd     dispatches events, holds the crmd's requests after a restart, and exits when unused
connection   the connection resource of one remote node: start, monitor, stop and migration
dialer       connects and registers, with retries
session      the queues and the history of the resources on a node, while one connection lasts
calls        sends operations to the daemon, and matches its results to them; `agent_secrets` masks their texts
link         one TLS channel, as requests and messages
proxy        serves Pacemaker's tools on the remote host
"""
