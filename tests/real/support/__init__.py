# SPDX-License-Identifier: GPL-2.0-or-later
"""Fixtures for the real-process tests: nodes, clusters, servers, stand-in workers and agents. No test is here."""
