# SPDX-License-Identifier: GPL-2.0-or-later
"""What sbd and watchdogs mean for a move between Pacemaker and Heartbeat.

Problem. A move replaces the cluster manager while corosync and sbd keep running. sbd cannot follow Heartbeat, Pacemaker
cannot use apphbd's watchdog, and sbd releases its watchdog only when corosync stops.

Rule. A finding blocks the move if the cluster would lose its fencing, or if a node would be reset or would not start.

    facts      reads one node
    situation  the facts of all nodes together with the CIB, and the form of a finding      pure
    adoption   the findings for a move from Pacemaker                                       pure
    hand_back  the findings for a move to Pacemaker                                         pure
    steps      the commands that the findings print                                         pure

Source: sbd 1.5.2, sbd-inquisitor.c and sbd-pacemaker.c.
"""

from ha.admin.sbd_move.adoption import adoption_findings
from ha.admin.sbd_move.facts import SbdFacts, read_sbd_facts
from ha.admin.sbd_move.hand_back import hand_back_findings
from ha.admin.sbd_move.situation import MoveFinding

__all__ = ["MoveFinding", "SbdFacts", "adoption_findings", "hand_back_findings", "read_sbd_facts"]
