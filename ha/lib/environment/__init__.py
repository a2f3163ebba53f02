# SPDX-License-Identifier: GPL-2.0-or-later
"""The node's environment files: /etc/default/pacemaker, sbd and heartbeat, or the same in /etc/sysconfig.

Pacemaker gets them from its systemd unit. Heartbeat reads them itself, so they also apply under the init script, below
a root directory, after a reload, and in commands that run an agent.

syntax    the format, which is that of systemd's EnvironmentFile, in our own files with `export` and comments
files     which files are read, in which order, and which of their variables agents get
passing   gives their values to a program in any locale
settings  the PCMK_ settings that the workers honour, and how rmd passes them to workers that are not root

A value may be a password. No message contains one.
"""
