# SPDX-License-Identifier: GPL-2.0-or-later
"""logd's I/O adapters: `records` receives log lines, `outlets` writes them, and `collector` runs `ha report`.

`settings` reads the log settings, also for commands and other workers.
"""
