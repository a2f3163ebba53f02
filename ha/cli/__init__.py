# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands.

entry     how every command starts
ha        the `ha` command, a thin layer over `ha.client`
compat    Pacemaker's and Heartbeat's tools, one file or folder each
render    text, XML and JSON output
report    the archive of `ha report` and `crm_report`
manuals   man pages and shell completion, made from the commands' own help
server    the C program that passes a call to toolsd

database_status   what `ha-postgresql status` and `ha-mariadb status` share
"""
