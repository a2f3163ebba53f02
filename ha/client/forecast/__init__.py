# SPDX-License-Identifier: GPL-2.0-or-later
"""The forecast: what the cluster would do if one of its nodes failed now. Nothing is changed.

record        what the status shows of it
stored        the whole forecast, as a shared record
digest        whether a stored forecast fits the cluster
making        makes a forecast
diagnosis     why a service would stay down
variants      the cluster without one kind of obstacle
suspensions   standby, maintenance and bans
wording       the warnings

The engine, which `ha rehearse` and the roll use too:

model         the records of a rehearsed failure
settings      what the CIB does not say about the cluster
baseline      the idle cluster from which every case starts
stage         plays the loss of nodes
losses        what happens between a loss and the scheduler's first run
quorum        asks the cluster layer's quorum rules
sbd_resets    the nodes that sbd resets when others are gone
takeover      asks the controller's takeover verdict
convergence   runs the scheduler until the cluster is idle
timed_player  plays one transition, and adds up its times
outcomes      compares the cluster before and after

`ha.client.rehearsal.background` keeps the stored forecast current.
The rules for fencing are stonithd's, which `ha.client.fence_state.prediction` asks.
"""
