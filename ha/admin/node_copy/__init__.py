# SPDX-License-Identifier: GPL-2.0-or-later
"""What makes a machine a node, apart from the CIB. Backup, restore, `join` and the commands for nodes all use it.

    extras          packs a copy into an invitation, and decides what `join` installs of it
    installing      puts a copy on this machine
    reading         takes a copy of this node
    lending         turns a node's copy into one for another node, and adapts that to its machine
    model           a copy, and which paths it may hold
    named           the files elsewhere that the settings name
    packaged_settings  whether an environment file is still as its package installed it
    places          the list of files and folders

Paths in a copy are those of a machine, without the root directory. A copy holds no links, but what they lead to.
"""
