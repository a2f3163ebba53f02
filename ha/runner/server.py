# SPDX-License-Identifier: GPL-2.0-or-later
"""The former place of SPARE_TITLE, from which the lab's benchmarks import it."""

from ha.runner.process import SPARE_TITLE

__all__ = ["SPARE_TITLE"]
