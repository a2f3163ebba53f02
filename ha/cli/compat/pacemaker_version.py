# SPDX-License-Identifier: GPL-2.0-or-later
"""The Pacemaker release whose commands and schemas the compatible tools implement. pcs and crmsh compare it."""

COMPATIBLE_VERSION = "2.1.5"
