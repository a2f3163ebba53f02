# SPDX-License-Identifier: GPL-2.0-or-later
"""The resource drill: a node's job, the comparison of the nodes' facts, and the record."""
