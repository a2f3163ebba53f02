# SPDX-License-Identifier: GPL-2.0-or-later
"""The data of stonithd: fence devices, fencing levels, agent metadata, I/O requests and saved records."""
