# SPDX-License-Identifier: GPL-2.0-or-later
"""What the policy engine makes of a CIB: `reading` says what is, `engine` what is to be done. `worker` asks them.

`stages` is the table of contents. Each room is one subject: `configuration` and `status` (what is read), `kinds` (what
a primitive, group, clone and bundle are, and decide: one file each), `instances` (of clones and bundles),
`constraints`, `placement`, `actions`, `graph`. `ha.pe.incremental` skips what did not change.
"""

from ha.pe.core.worker import build

__all__ = ["build"]
