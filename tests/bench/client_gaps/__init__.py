# SPDX-License-Identifier: GPL-2.0-or-later
"""What the client of a real service sees in a switchover and in a power cut, on lab machines.

`make benchmarks ONLY=clients` runs it, and tests/bench/headline/clients.py has the cases and the page's words.

measurement  the steps and the figures, which are the same for every contender
managers     a recipe of the manual, under Heartbeat or under Pacemaker
keepalived   keepalived in front of the recipe's proxy
patroni      PostgreSQL under Patroni and etcd
"""
