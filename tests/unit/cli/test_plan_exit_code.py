# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha plan --exit-code` reports by its exit code whether a file differs from the cluster."""

import json

from tests.unit.cli.test_verbs import file as file
from tests.unit.cli.test_verbs import ha


def test_only_a_difference_exits_with_1(file, tmp_path):
    (form := tmp_path / "cluster.yaml").write_text(ha("config export"))
    ha(f"plan --exit-code --file {form}")
    ha("resource set a fake=1")
    assert ha(f"plan --exit-code --file {form}", 1) == ha(f"plan --file {form}")
    answer = json.loads(ha(f"plan --exit-code --file {form} --output-as json", 1))
    assert answer["changed"] and "error" not in answer
