# SPDX-License-Identifier: GPL-2.0-or-later
"""Random faults and an administrator's routine on the manual's databases. `__main__` has the usage.

rounds      the course of a round, and its checks
rules       the decisions of those checks, as pure functions
lab         starts the cluster, and keeps the evidence of a failure
site        the cluster, with commands that tolerate lost machines
writes      the client, which also tries each server's own address
troubles    the faults and the administrator's actions that every database has
postgresql  PostgreSQL's recipe and routine
mariadb     MariaDB's recipe and routine
"""
