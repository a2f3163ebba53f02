# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster's configuration: its YAML form, validation against the installed agents, and conversion from other
formats.
"""
