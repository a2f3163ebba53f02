# SPDX-License-Identifier: GPL-2.0-or-later
"""A fault for a machine: in a reload, rmd needs 12 s longer to load its workers' code, as on a very busy node.

A test installs this file as sitecustomize.py in rmd's PYTHONPATH.
"""

import os
import sys
import time

SLOW_MODULES = ("ha.ccm.daemon", "ha.cib.daemon", "ha.lrm.daemon", "ha.crm.daemon")
DELAY_S = 3


class SlowFinder:
    def find_spec(self, name, path, target=None):
        """Wait, and leave the import to the other finders."""
        if name in SLOW_MODULES:
            time.sleep(DELAY_S)


if "HA_RMD_HANDOVER" in os.environ:
    sys.meta_path.insert(0, SlowFinder())
