# SPDX-License-Identifier: GPL-2.0-or-later
"""Local facts about the stock sbd daemon, which resets its node when a fence agent writes to a shared disk.

model     the state of the daemon
settings  sbd's configuration file, and who owns the watchdog
watchers  which disks and which watchdog a running sbd uses
header    the timeouts and the slots' names that are stored on a disk
"""
