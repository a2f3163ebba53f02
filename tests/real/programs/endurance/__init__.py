# SPDX-License-Identifier: GPL-2.0-or-later
"""The long run of a whole site: a proxy, an application and PostgreSQL. `__main__` describes it.

shop      sets up the three services, and has their clients
steps     the faults and the operator's actions, beside those of `database_chaos`
rounds    the course of a round, and its checks
watches   looks at the addresses and the workers from outside the machines
growth    decides whether a worker keeps growing
"""
