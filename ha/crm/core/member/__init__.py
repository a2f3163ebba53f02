# SPDX-License-Identifier: GPL-2.0-or-later
"""What the crmd of every node does, whether or not the node is the DC. `member.Member` creates the parts.

context         the outbox, with this node's name, clocks and links
window          limits what is in flight to a peer, and retries; `batches` packs it into few messages
membership      the current view, and which peer crmds are up
fsm             the state that tools show
role            who the DC is
election        how the DC is chosen; `feature_sets` decides among nodes of different releases
join            sends this node's operation history to a new DC
executor        has lrmd run the DC's actions; `reports` returns the results; `agent_metadata` caches metadata
monitor_excuse  has lrmd excuse the timeouts of monitors while the peer in a two-node cluster is not fenced
remote_sessions receives connectd's sessions and results
engines         starts and stops pengine and tengine
alerts          calls alert agents
shutdown        a clean shutdown of this node
watchdog_lease  watchdog self-fencing
withdrawals     the watchdogs that must be withdrawn before this node leaves
own_fencing     whether the peer of two nodes would end this machine by fencing it
sbd_guard       which nodes run sbd
request_router  forwards the requests of programs; `node_list` has ccm add and delete nodes
node_reports    asks rmd, lrmd and connectd what really runs on this node
drills          passes the job of a resource drill to lrmd, and keeps its report
timeline        the phases of a recovery
local_state     the record in which the most used parts are passed to the others

A node may become the DC at any time, so every node also keeps what a new DC must know: `losses`, `confirmations`,
`cold_start`, `configuration` and `dc_memory`.
"""
