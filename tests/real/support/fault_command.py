# SPDX-License-Identifier: GPL-2.0-or-later
"""The shared command line of the programs that inject a series of named faults into lab hosts."""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from contextlib import AbstractContextManager
from typing import Protocol


class Faults(Protocol):
    def strike(self, fault: str) -> str:
        """Inject the fault, and describe the outcome."""


def strike_named(text: str | None, names: Sequence[str], why_not: str, struck: AbstractContextManager[Faults]) -> None:
    """Inject those of `names` that the command line lists, or all of them.

    `text` is the caller's help text. `why_not` gives the reason why the program cannot run here, or "" if it can.
    """
    words = argparse.ArgumentParser(description=text, formatter_class=argparse.RawDescriptionHelpFormatter)
    words.add_argument("faults", nargs="*", metavar="FAULT", help=", ".join(names))
    options = words.parse_args()
    if why_not:
        raise SystemExit(why_not)
    with struck as faults:
        for fault in options.faults or names:
            print(f"{fault}: {faults.strike(fault)}", flush=True)
