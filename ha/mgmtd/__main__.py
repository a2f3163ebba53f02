# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m ha.mgmtd`."""

import sys

from ha.mgmtd.daemon import main

if __name__ == "__main__":
    sys.exit(main())
