# SPDX-License-Identifier: GPL-2.0-or-later
"""logd's core.

logd      routes log lines to their targets, applies log levels, and counts dropped lines
evidence  transfers this node's `ha report` archive to clients on other nodes
"""
