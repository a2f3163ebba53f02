# SPDX-License-Identifier: GPL-2.0-or-later
"""The core of gatewayd. Programs may read the CIB, follow its changes and ask for a fencing, and nothing else.

gatewayd    dispatches events, admits clients, and exits when unused
session     one client: its requests, one at a time, and the queue of its messages
servers     chooses the handler of a request, and refuses what is not served
turns       limits the load that the clients put on the other workers
followers   notifies clients of changes of the CIB and of the fencing history
fencer      the requests for a fencing
targets     finds the node that such a request is about
pacemakerd  the ping
sbd         recognizes sbd, which gets none of the above, and reports the node as healthy to it during a lease

Trust. The kernel names the user of each client. Users are admitted by the rule of the node's own sockets, and the cib
applies their ACLs. As on stonithd's own socket, every admitted user may ask for a fencing.
"""
