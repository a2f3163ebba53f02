# SPDX-License-Identifier: GPL-2.0-or-later
"""A transition played against a copy of the CIB, for `crm_simulate`, plans and explanations."""
