# SPDX-License-Identifier: GPL-2.0-or-later
"""toolsd rejects malformed requests and those of other versions. The client's side is in test_tool_client."""

from __future__ import annotations

import pytest

from ha import __version__
from ha.toolsd.calls import is_served
from ha.toolsd.request import RequestError, unpack


@pytest.mark.parametrize(
    "body",
    [
        b"", b"\0", __version__.encode(), f"{__version__}\0crm_mon".encode(), f"{__version__}\0crm_mon\0x".encode(),
        f"{__version__}\0crm_mon\0002\0-1".encode(), f"{__version__}\0crm_mon\0000\0=value".encode(),
        f"{__version__}\0crm_mon\0{'9' * 5000}".encode(),
    ],
)  # fmt: skip
def test_garbage_is_refused(body: bytes) -> None:
    with pytest.raises(RequestError):
        unpack(body)


def test_another_version_is_refused() -> None:
    """Another version may have different options or messages."""
    with pytest.raises(RequestError, match=r"0\.0\.1"):
        unpack(b"0.0.1\0crm_mon\0000")


@pytest.mark.parametrize(
    ("call", "served"),
    [
        ("crm_mon -1", True), ("crm_mon", False), ("crm_mon --output-as=xml", True), ("crm_mon -1 --daemonize", False),
        ("crm_resource --list", True), ("crm_resource --force-start -r web", False), ("ha status", True),
        ("ha log -f", False), ("cibsecret", False),
        ("pacemakerd -$", True),  # ocf_local_nodename, in every action of many agents
        ("crm_mon -p pid -d -i 15 --output-as=html --output-to=page", False),  # ocf:pacemaker:ClusterMon
    ],
)  # fmt: skip
def test_only_calls_that_terminate_are_served(call: str, served: bool) -> None:
    command, *arguments = call.split()
    assert is_served(command, arguments) == served


def test_a_file_descriptor_of_the_caller_is_not_served() -> None:
    """ocf:heartbeat:redis looks for a promoted instance with `CIB_file=<(cibadmin -Q | sed ...) crm_mon -1 ...`."""
    assert not is_served("crm_mon", ["-1", "--output-as=xml"], "/dev/fd/63")
    assert not is_served("crm_verify", ["-x", "/dev/fd/63"])
    assert is_served("crm_mon", ["-1", "--output-as=xml"], "/tmp/cib.xml")
