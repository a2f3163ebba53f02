# SPDX-License-Identifier: GPL-2.0-or-later
"""Communication between the processes of one node, over unix sockets.

limits         every size, count and timeout
messages       messages <-> bytes                                  pure
codec          the same with a faster decoder, for daemons         pure
frames         a byte stream <-> whole messages                    pure
links          which worker may connect to which                   pure
cluster_layer  how a message for other nodes is wrapped            pure
cluster_size   how timeouts grow with the number of nodes          pure
hello          the handshake                                       pure
credentials    the peer's user, and whether it is trusted
admission      accept or reject a Hello
accounts       a user's name and groups
restrictions   whether ACLs are enabled, and who may read the whole CIB
restricted_requests  what workers answer to a user under ACLs
listener       a listening socket
stream         a non-blocking connection, for daemons
client         a blocking connection, for programs
journal        log records to logd
log_limits     rate limits for log lines
disks          what workers report about a failing disk             pure
disk_files     those reports, and unsaved state, in the run directory
"""
