# SPDX-License-Identifier: GPL-2.0-or-later
"""Prepares rmd's image: the loaded code that every worker inherits by fork.

A worker must import nothing from disk. It may have no permission to read the files, and during an upgrade they may be
of another version. So the parts of the standard library that load on first use are imported here.
"""

from __future__ import annotations

import codecs
import gc
import importlib

ENCODINGS = ("ascii", "latin-1", "utf-8", "idna", "unicode_escape")
LATE_MODULES = (
    "fcntl",
    "importlib.readers",
    "importlib.resources",
    "linecache",
    "random",
    "shlex",
    "tempfile",
    "tokenize",
    "traceback",
    "uuid",
    "zipfile",
)


def preload() -> None:
    """Import the lazily loaded modules, before the workers' code is loaded.

    Garbage collection is off until `freeze`, because nearly all objects created now are permanent.
    """
    gc.disable()
    for encoding in ENCODINGS:
        codecs.lookup(encoding)
    for module in LATE_MODULES:
        importlib.import_module(module)


def freeze() -> None:
    """Exclude the image's objects from garbage collection, right before the first fork, so that its pages stay shared.

    There is no collection first: it would free memory between those objects, which every worker would then reuse.

    Source: the documentation of gc.freeze().
    """
    gc.freeze()
    gc.enable()
