# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O adapters of the haresources worker.

config   reads ha.cf and haresources
scripts  runs resource scripts under runners that outlive the worker
fencing  calls Linux-HA stonith plug-ins through cluster-glue's program `stonith`
"""
