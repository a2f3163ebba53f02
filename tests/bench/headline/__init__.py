# SPDX-License-Identifier: GPL-2.0-or-later
"""Measures the headline figures beside other products, and writes docs/benchmarks.md: `make benchmarks`.

  __main__    the command: runs each section in a process of its own, then renders the pages
  section     what a section provides and receives
  results     the saved measurements
  machine     describes the machine and the software under test
  page        renders the two pages

Every other module is a section. To add one, write its module and list it in `SECTIONS`. A section only chooses sizes
and words; the measurement itself belongs to a benchmark in `tests.bench`.
"""

SECTIONS = (
    "clients", "failover", "vm_failover", "on_corosync", "dc_loss", "service_gaps", "idle", "burst",
    "burst_power_off", "large_cluster", "remote_nodes", "workers", "scheduler", "commands", "large_files",
)  # fmt: skip
"""The sections' module names, in the order of the pages."""
PARTS = (
    "on_corosync",
    "dc_loss",
    "burst_power_off",
    "large_cluster",
    "workers",
    "scheduler",
    "commands",
    "large_files",
)
"""The sections that measure a single part or a rare case. They go to docs/internals/benchmarks.md."""
