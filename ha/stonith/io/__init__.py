# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O adapters of stonithd: they run fence agents and look for the sbd daemon."""
