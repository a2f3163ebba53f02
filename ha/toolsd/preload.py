# SPDX-License-Identifier: GPL-2.0-or-later
"""Import the served commands into toolsd, so that a forked call reads no module from disk.

They are not part of rmd's image, because an idle node does not need them. An upgrade may have replaced their files
since rmd loaded that image. Then toolsd loads and serves nothing, so that two versions never run in one process.
"""

from __future__ import annotations

import importlib
from collections.abc import Callable
from functools import partial

from ha.cib.schema import load as load_schema
from ha.cli import entry
from ha.toolsd.calls import SERVED


def steps() -> list[Callable[[], object]]:
    """Return the calls that load everything. Each is short, so that toolsd can send heartbeats between them."""
    modules = [entry.locate_command(command)[0] for command in sorted(SERVED)]
    return [*(partial(importlib.import_module, module) for module in modules), load_schema]
