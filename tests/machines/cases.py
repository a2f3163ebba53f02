# SPDX-License-Identifier: GPL-2.0-or-later
"""The parameters of tests that repeat for each cluster layer or earlier release, and which of them the gate runs."""

import pytest

from tests.lab.machines import images

LAYERS = ("heartbeat", "corosync")
"""For a test whose code differs between the layers. The gate runs both."""
MAINLY_BUILT_IN = ("heartbeat", pytest.param("corosync", marks=pytest.mark.release))
"""For any other test. The gate runs it on the built-in layer."""
MAINLY_LAST_RELEASE = tuple(
    pytest.param(release, marks=() if release == images.LAST_RELEASE else pytest.mark.release)
    for release in images.PACKAGED_RELEASES
)
"""The gate upgrades from the last release, and the release check from the earlier ones."""
