# SPDX-License-Identifier: GPL-2.0-or-later
"""Fakes of the modules' I/O adapters. Each serves the same requests as the production adapter of its name.

They use the modules' own types for requests and outcomes, so the cores cannot tell the difference.
"""
