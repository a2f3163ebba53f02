# SPDX-License-Identifier: GPL-2.0-or-later
"""The data of lrmd: agent classes and their calling conventions, exit codes, I/O requests and saved records."""
