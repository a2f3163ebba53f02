# SPDX-License-Identifier: GPL-2.0-or-later
"""The pengine worker. It runs only on the DC, where rmd starts and stops it at the crmd's request."""

from __future__ import annotations

from ha.cib.io.reader import CibReader
from ha.pe.core.worker import build
from ha.pe.io.decisions import DecisionAdapter
from ha.pe.io.saved_inputs import SavedInputs, folder_of
from ha.root import Root
from ha.shell.adapters import Adapter
from ha.shell.beats import BeatTimes
from ha.shell.worker import run_worker

BEAT = BeatTimes()


def main(root: Root) -> int:
    """Run the worker until rmd stops it, and return the exit status."""
    adapters: list[Adapter] = [CibReader(root), DecisionAdapter(SavedInputs(folder_of(root)), root)]
    return run_worker("pengine", build(), root=root, adapters=adapters, beat=BEAT)
