# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulates the execution of a transition on a copy of the CIB, for crm_simulate, plans and explanations."""
