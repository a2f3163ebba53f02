# SPDX-License-Identifier: GPL-2.0-or-later
"""Remarks on fencing that depends on sbd: devices that need its daemon, and diskless sbd."""

from __future__ import annotations

from lxml import etree

from ha.cib.language.options import ClusterOptions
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
    _remark_on_watchdog_fencing(root, remarks)


def _remark_on_watchdog_fencing(root: etree._Element, remarks: Remarks) -> None:
    option = ClusterOptions.fencing_watchdog_timeout_ms
    for pair in root.iterfind("configuration/crm_config//nvpair"):
        if pair.get("name") in option.names and option.value_of(pair.get("value")):
            remarks.lost(
                pair,
                "fencing by sbd's watchdog (diskless sbd) works only with Pacemaker. The option stays, but applies "
                "only to nodes whose watchdog is configured in apphbd.cf",
                "add a fence device for every node, or replace sbd by self-fencing: `ha cluster adopt --check` prints "
                "the steps (docs/howto/sbd.md)",
            )
