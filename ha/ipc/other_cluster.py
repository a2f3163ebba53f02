# SPDX-License-Identifier: GPL-2.0-or-later
"""The variables with which Pacemaker's tools administer another cluster over TCP.

Problem. Our tools reach only the local node. If they ignored the variables, a command for another cluster would change
this one.

Rule. While one is set, a program neither reads nor changes the local cluster. As in Pacemaker, CIB_shadow and CIB_file
take precedence. CIB_passwd, CIB_encrypted and the names of certificates address nothing by themselves.
"""

from __future__ import annotations

import os

from ha.lib.errors import Error

ADDRESS_VARIABLES = ("CIB_server", "CIB_port")


def other_cluster_refusal() -> Error | None:
    """Return the error if the environment addresses another cluster, or else None."""
    given = [name for name in ADDRESS_VARIABLES if os.environ.get(name)]
    if not given:
        return None
    return Error(
        f"administering another cluster through {' and '.join(given)} is not supported: ",
        f"run the command on one of its nodes. To work on this node's cluster, run: unset {' '.join(given)}",
    )


def forget_other_cluster() -> None:
    """Remove the variables from this process, whose work can only concern its own machine."""
    for name in ADDRESS_VARIABLES:
        os.environ.pop(name, None)
