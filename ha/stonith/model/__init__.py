# SPDX-License-Identifier: GPL-2.0-or-later
"""The data of stonithd: fence devices, fencing levels, agent metadata, I/O requests and saved records.

`fence_devices`, `sbd_coverage` and `plan` choose the devices for a target, in stonithd and in the status alike.
"""
