# SPDX-License-Identifier: GPL-2.0-or-later
"""Each release has its own protocol version, by which the nodes tell releases apart."""

import ha
from ha.cib.language.values import compare_versions
from ha.crm.model import PROTOCOL_VERSION

OF_0_5_0 = "3.19.5"


def test_the_protocol_version_rises_with_the_release():
    major, minor, _ = ha.__version__.split(".", 2)
    assert (major, PROTOCOL_VERSION) == ("0", f"{OF_0_5_0}.{minor}")
    assert compare_versions(PROTOCOL_VERSION, OF_0_5_0) > 0
