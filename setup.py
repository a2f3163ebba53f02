# SPDX-License-Identifier: GPL-2.0-or-later
"""Compiles the scheduler with mypyc for `make install COMPILED=1`. All other packaging is in pyproject.toml.

The compiled scheduler takes half the time; the rest of the program stays interpreted. The compiled modules are part of
the wheel, so an upgrade leaves none behind.
"""

import os
from pathlib import Path

from setuptools import setup

INTERPRETED = {
    "__init__.py",  # nothing to gain
    "reporter.py",  # others derive from it
    "reasons.py",
}
LANGUAGE = ("date_rules", "dates", "digits", "rules", "scores", "values")
"""The parts of ha/cib/language that the scheduler spends its time in. mypyc rejects the descriptors of `options`."""


def scheduler() -> list:
    """Return the extension modules, or none if mypyc is not installed yet: the build calls this twice."""
    try:
        from mypyc.build import mypycify
    except ImportError:
        return []
    modules = sorted(
        str(path)
        for room in ("ha/pe/core", "ha/pe/incremental", "ha/pe/model")
        for path in Path(room).rglob("*.py")
        if path.name not in INTERPRETED
    )
    modules += [f"ha/cib/language/{name}.py" for name in LANGUAGE]
    options = ["--config-file=", "--ignore-missing-imports", "--follow-untyped-imports", "--python-version=3.11"]
    return mypycify([*options, *modules], opt_level="1", multi_file=True)


if os.environ.get("COMPILED"):
    setup(ext_modules=scheduler(), setup_requires=["mypy>=1.10", "lxml-stubs>=0.5", "msgspec>=0.18"])
else:
    setup()
