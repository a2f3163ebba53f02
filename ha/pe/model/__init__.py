# SPDX-License-Identifier: GPL-2.0-or-later
"""The scheduler's data model. The code that makes decisions is in `ha.pe.core`."""
