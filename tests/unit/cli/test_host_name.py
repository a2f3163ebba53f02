# SPDX-License-Identifier: GPL-2.0-or-later
"""A machine may have any host name but that of another node."""

import pytest

from ha.client.check.host_name import swapped_name


@pytest.mark.parametrize(
    ("node", "host_name", "codes"),
    [
        ("n2", "n3", ["host-name-swapped"]),
        ("n2", "N3.example.org", ["host-name-swapped"]),
        ("n2", "n2.example.org", []),
        ("n2", "ip-192-0-2-2", []),
        ("n3.other.org", "n3.other.org", []),
        ("n2", "", []),
    ],
)
def test_only_the_name_of_another_node_gets_a_warning(node, host_name, codes):
    assert [each.code for each in swapped_name(node, host_name, ("n1", "n2", "n3", "n3.other.org"))] == codes
