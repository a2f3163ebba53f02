# SPDX-License-Identifier: GPL-2.0-or-later
import pytest

from tests.unit.trial.cluster import running_cluster


@pytest.fixture
def cluster(short_path):
    with running_cluster(short_path) as made:
        yield made
