# SPDX-License-Identifier: GPL-2.0-or-later
"""Prepares rmd's image: the loaded code that every worker inherits by fork.

A worker must import nothing from disk. It may have no permission to read the files, and during an upgrade they may be
of another version. So the parts of the standard library that load on first use are imported here. Code that
an idle node does not need is loaded later, and only while `is_current`.
"""

from __future__ import annotations

import codecs
import gc
import importlib
import os
import sys

import ha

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


def _installation() -> tuple[int, int] | None:
    """Return a value that changes when the package is installed again, or None while it is missing."""
    try:
        status = os.stat(ha.__file__)
    except OSError:
        return None
    return status.st_ino, status.st_mtime_ns


_IMAGE_INSTALLATION = _installation()
"""Taken when rmd imports this module."""


def is_current() -> bool:
    """Return True if the files on disk are those from which rmd loaded its image."""
    return _installation() == _IMAGE_INSTALLATION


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
    _clear_lookup_cache()
    gc.freeze()
    gc.enable()


def _clear_lookup_cache() -> None:
    """Empty the interpreter's cache of attribute lookups, which is full of names that only the imports have used.

    A worker that replaced an entry would write to the name's reference count, and so copy its page: 6 MB a node.

    Source: the documentation of sys._clear_internal_caches().
    """
    if sys.version_info >= (3, 13):
        sys._clear_internal_caches()
    else:
        sys._clear_type_cache()
