# SPDX-License-Identifier: GPL-2.0-or-later
"""Python's defaults for TLS differ between its releases, so clients take their settings from `ha.lib.tls_client`."""

import re

from tests.documents import REPOSITORY

WITH_DEFAULTS = re.compile(r"create_default_context|HTTPSHandler(?!\(context=)|HTTPSConnection\((?![^)]*context=)")


def test_no_other_client_takes_the_defaults():
    found = [path.name for path in (REPOSITORY / "ha").rglob("*.py") if WITH_DEFAULTS.search(path.read_text())]
    assert found == ["tls_client.py"]
