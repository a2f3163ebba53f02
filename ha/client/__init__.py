# SPDX-License-Identifier: GPL-2.0-or-later
"""The Python API for operating a cluster."""
