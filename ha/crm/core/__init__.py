# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd: it elects the DC, and on the DC it runs the scheduler and has the nodes carry out its actions.

building    `build`, which makes the Machine from its settings
controller  the Machine: it passes each event to the parts concerned, and holds the DC's state while there is one
member/     what every node does
dc/         what only the DC does; created on winning the election, and dropped on losing the role

Imports point one way: controller > dc > member. The rules of recovery without fencing are in ha.crm.model.recovery.
"""
