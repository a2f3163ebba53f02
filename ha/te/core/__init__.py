# SPDX-License-Identifier: GPL-2.0-or-later
"""The logic of the transition engine.

engine      executes a graph in bounded steps; start reading here
gates       the safety checks and limits that hold back an action whose inputs are done
"""
