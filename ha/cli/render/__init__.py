# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands' output as text, XML and JSON, including the formats that Pacemaker's clients parse."""
