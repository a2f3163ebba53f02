# SPDX-License-Identifier: GPL-2.0-or-later
"""The functions behind `ha cluster`, which turns machines into a cluster.

* `plan` checks the given nodes, and renders ha.cf and the first CIB.
* `corosync` renders the files of a cluster on corosync.
* `invitation` encodes a node's files and keys as one line of text, with a fingerprint.
* `own` finds this machine's interfaces, and adapts another node's ha.cf to them.
* `placing` creates a set of files, all or none, without overwriting any.
* `keys` generates keys.
* `virtualization` detects virtual machines and clouds, and `times` chooses the profile and deadtime for them.
"""
