# SPDX-License-Identifier: GPL-2.0-or-later
"""Long-running fault injection programs. Run one with `python -m tests.real.programs.NAME --help`.

Tests import several of them and run a short round.
"""
