# SPDX-License-Identifier: GPL-2.0-or-later
"""What only the HTTP API and the console read from a cluster, with one file for each subject."""
