# SPDX-License-Identifier: GPL-2.0-or-later
"""The parameters of tests that repeat for each cluster layer, and which of them the gate runs."""

import pytest

LAYERS = ("heartbeat", "corosync")
"""For a test whose code differs between the layers. The gate runs both."""
MAINLY_BUILT_IN = ("heartbeat", pytest.param("corosync", marks=pytest.mark.release))
"""For any other test. The gate runs it on the built-in layer."""
