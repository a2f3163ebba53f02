# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of `ha-mariadb` that is written in Python. The agent and the command's script are in resource.d.

status  `ha-mariadb status`
"""
