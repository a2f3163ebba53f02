# SPDX-License-Identifier: GPL-2.0-or-later
"""ccm's I/O: access to the register of a tie-breaker.

register                 the interface
folder, http, s3, etcd   its implementations; `transport` and `credentials` serve the last three
choice                   the implementation that the configuration names
race                     the test that a register's compare-and-swap is atomic
prover                   runs that test in a running node, and remembers the result
adapter                  serves ccm's requests, once the register is proven
"""
