# SPDX-License-Identifier: GPL-2.0-or-later
"""The formats of the CIB. Each has one implementation, here, and every writer and reader imports it.

Two implementations of a format drift apart, and the cluster then acts on the difference: a digest that the controller
writes and the scheduler computes differently restarts the resource at every recheck. The package is pure, and imports
nothing from the modules that use it.
"""
