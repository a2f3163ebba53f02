# SPDX-License-Identifier: GPL-2.0-or-later
"""What a command needs to work on several nodes. Everything raises ClientError.

On the coordinator, `shell` runs a program on any node, `peers` sends requests, and `lock` excludes other commands.
On each node, `server` answers a request and keeps its record. Both sides use `progress`, `programs`, `systemd` and
`cib_text`.

The shell keeps a `connection` to one process on each node, which runs `serving`. `wire` has their messages.
"""
