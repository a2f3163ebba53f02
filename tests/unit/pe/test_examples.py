# SPDX-License-Identifier: GPL-2.0-or-later
"""Scheduler decisions for the database and DRBD examples, in situations that are easy to get wrong."""

from __future__ import annotations

import re
from itertools import pairwise

import pytest
from lxml import etree

from tests.examples import configuration_of
from tests.unit.pe.small_cib import DUMMY, cib, operation, plan, running


def sections_of(example: str) -> tuple[str, str]:
    """Return the resources and the constraints of an example, with Dummy in place of each agent."""
    text = configuration_of(example)
    root = etree.fromstring(re.sub(r'class="\w+"( provider="\w+")? type="\w+"', DUMMY, text))
    resources, constraints = (
        "".join(etree.tostring(child, encoding="unicode") for child in root.iterfind(f"{section}/*"))
        for section in ("resources", "constraints")
    )
    return resources, constraints


@pytest.mark.parametrize(
    ("example", "address"),
    [("postgresql-replicated", "postgresql-address"), ("mariadb", "mariadb-address")],
)
def test_the_address_follows_when_the_primary_was_demoted_by_an_earlier_decision(example: str, address: str) -> None:
    """A change of promotion scores, or a failure, may have aborted the earlier transition."""
    resources, constraints = sections_of(example)
    server = example.partition("-")[0]
    demoted = operation(server, "start", "n1") + operation(server, "demote", "n1", call=5, name=f"{server}_last_0")
    decided = plan(cib(
        resources=resources, constraints=constraints,
        history=[
            running(address, "n1"), {"n1": {server: demoted}}, {"n2": {server: operation(server, "start", "n2")}},
        ],
        transient={"n1": {f"master-{server}": "-1"}, "n2": {f"master-{server}": "1000"}},
    ))  # fmt: skip
    assert {f"{server}_promote_0@n2", f"{address}_start_0@n2"} <= decided.names


@pytest.mark.parametrize(
    ("lost", "release"),
    [((), ("ftp_stop_0@n1", "disk_stop_0@n1", "mirror_demote_0@n1")), (("n1",), ("stonith-n1-reboot@n1",))],
    ids=["switchover", "failover"],
)
def test_drbd_is_promoted_after_its_release_and_before_the_mount(
    lost: tuple[str, ...], release: tuple[str, ...]
) -> None:
    resources, constraints = sections_of("drbd")
    decided = plan(cib(
        resources=resources + '<primitive id="power" class="stonith" type="fence_dummy"/>',
        constraints=constraints + ("" if lost else '<rsc_location id="move" rsc="files" node="n2" score="INFINITY"/>'),
        lost=lost, options={"stonith-enabled": "true"},
        history=[
            {"n1": {"mirror": operation("mirror", "promote", "n1")}},
            {"n2": {"mirror": operation("mirror", "start", "n2")}},
            *(running(name, "n1") for name in ("disk", "files-address", "ftp")),
        ],
        transient={node: {"master-mirror": "10000"} for node in ("n1", "n2")},
    ))  # fmt: skip
    for first, then in pairwise([*release, "mirror_promote_0@n2", "disk_start_0@n2", "ftp_start_0@n2"]):
        assert decided.is_after(then, first), f"{then} does not wait for {first}"


NFS_MEMBERS = ("nfs-disk", "nfs-clients", "nfs-server", "nfs-address")


@pytest.mark.parametrize("example", ["nfs-shared-disk", "nfs-drbd"])
def test_nfs_clients_reach_a_server_only_while_it_has_its_disk(example: str) -> None:
    resources, constraints = sections_of(example)
    has_mirror = example == "nfs-drbd"
    mirror = [
        {node: {"nfs-mirror": operation("nfs-mirror", last, node)}}
        for node, last in (("n1", "promote"), ("n2", "start"))
    ]
    decided = plan(cib(
        resources=resources, constraints=constraints + '<rsc_location id="move" rsc="nfs" node="n2" score="INFINITY"/>',
        history=[*mirror * has_mirror, *(running(name, "n1") for name in NFS_MEMBERS)],
        transient={node: {"master-nfs-mirror": "10000"} for node in ("n1", "n2")},
    ))  # fmt: skip
    for first, then in pairwise([
        *(f"{name}_stop_0@n1" for name in reversed(NFS_MEMBERS)),
        *["nfs-mirror_demote_0@n1", "nfs-mirror_promote_0@n2"] * has_mirror,
        *(f"{name}_start_0@n2" for name in NFS_MEMBERS),
    ]):  # fmt: skip
        assert decided.is_after(then, first), f"{then} does not wait for {first}"
