# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd: monitors the heartbeats of workers and applications, and feeds the kernel watchdog while rmd is healthy.

It starts first and stops last. apphbd and rmd monitor each other: rmd kills and restarts a frozen apphbd, and apphbd
takes over as the new rmd if rmd dies or freezes (see `io.rmd`).
"""
