# SPDX-License-Identifier: GPL-2.0-or-later
"""What is known about fencing. `ha.client.fencing` has what changes it.

reading          stonithd's status
reported         that status, as far as it holds for a changed configuration
arming           the cluster option that suspends fencing
history          the history as crm_mon and stonith_admin show it
document         the JSON form of the fencing status
prediction       whether a node can be fenced, and how long that may take
device_evidence  what tests and the history show about a device
sbd_slots        nodes whose sbd reads a wrong or an unknown slot
"""
