# SPDX-License-Identifier: GPL-2.0-or-later
"""The agent and the command of the PostgreSQL recipe."""
