# SPDX-License-Identifier: GPL-2.0-or-later
"""The parameters that every fence device accepts, whatever its agent."""

from __future__ import annotations

from msgspec import Struct


class Parameter(Struct, frozen=True):
    """The metadata of one parameter. `type` is its OCF type, and `words` are the allowed values if that is "select"."""

    name: str
    type: str
    default: str
    meaning: str
    words: tuple[str, ...] = ()
    is_advanced: bool = False
    """True if few users need it, so that a list for people leaves it out by default."""
    is_generated: bool = False
    """True if the cluster sets the value itself."""
    replaced_with: str = ""
    """For a deprecated name: the current one."""


DEVICE = (
    Parameter("pcmk_host_argument", "string", "port", "The agent's parameter that names the machine to be fenced, if "
              "not port or plug; none to give no such parameter"),
    Parameter("pcmk_host_map", "string", "", "The device's own names of nodes: n1:1;n2:2,3 is port 1 for n1, 2 and 3 "
              "for n2"),
    Parameter("pcmk_host_list", "string", "", "Nodes that this device can fence: n1,n2,n3"),
    Parameter("pcmk_host_check", "string", "dynamic-list", "How to learn which nodes it can fence. Allowed values: "
              "dynamic-list (ask the device for its list), static-list (pcmk_host_list), status (ask for the status of "
              "the node), none (it can fence every node)"),
    Parameter("pcmk_delay_max", "time", "0s", "A random delay up to this before reboot and off, so that two nodes do "
              "not fence each other"),
    Parameter("pcmk_delay_base", "string", "0s", "A fixed delay before reboot and off, or one for each node: "
              "n1:1s;n2:5"),
    Parameter("pcmk_action_limit", "integer", "1", "Actions at once on this device; -1 means unlimited"),
)  # fmt: skip
