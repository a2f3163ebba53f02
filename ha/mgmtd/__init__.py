# SPDX-License-Identifier: GPL-2.0-or-later
"""mgmtd: the HTTP API and the web console, on Litestar and uvicorn. The cluster never depends on it.

daemon    runs the server; `python -m ha.mgmtd` and `ha web serve` call it
app       puts the routes and their collaborators together
settings  /etc/ha.d/mgmtd.cf
errors    the JSON form of every error
node      the node whose cluster is served
blocking  runs calls of `ha.client` outside the event loop
process   its user, and its reports to rmd
service   `ha web enable`, `disable` and `status`
playground  what it adds in a playground
follower  the newest state, read once for all clients; `events` has what changed
health    the inputs of health checks, shared by all checks
documents the answers of the GET routes, with secrets masked
views     what only the console reads, such as a node's details
forms     the console's forms
verbs     the table of verbs, which gives their routes, jobs and menus
routes    one file for each subject
console   the files of the web console

This file imports nothing, so that `ha web` works without the extra `web` as far as it can.
"""
