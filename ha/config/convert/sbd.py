# SPDX-License-Identifier: GPL-2.0-or-later
"""Remarks on fence devices that need an sbd daemon, which Corosync's unit no longer starts after the move."""

from __future__ import annotations

from lxml import etree

from ha.config.convert.model import Remarks
from ha.stonith.model.configuration import parse_configuration
from ha.stonith.model.sbd import remedy, sbd_devices


def remark_on_sbd(root: etree._Element, remarks: Remarks) -> None:
    if root.find("configuration") is None:
        return
    configuration = parse_configuration(etree.tostring(root))
    primitives = {primitive.get("id"): primitive for primitive in root.iterfind("configuration/resources//primitive")}
    for device in sbd_devices(configuration):
        nodes = ", ".join(sorted(device.host_list or configuration.node_attributes)) or "every node"
        what = (
            f"{device.agent} needs a running sbd daemon on {nodes}: a node without one starts no resources and is not "
            "fenced by this device. sbd owns the watchdog, so configure none in ha.cf or apphbd.cf"
        )
        remarks.changed(primitives[device.id], what, remedy(device, "each of these nodes"))
