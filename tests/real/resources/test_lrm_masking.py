# SPDX-License-Identifier: GPL-2.0-or-later
"""A real lrmd masks the secrets of a resource in what its agent prints."""

import pytest

from ha.lrm.msg import OperationResult
from ha.runner import secrets
from ha.runner.model import MAX_OUTPUT_BYTES
from tests.real.support.lrm_node import lrm_node
from tests.real.support.waiting import wait_for

pytestmark = [pytest.mark.gate, pytest.mark.heavy]

METADATA = """[ "$1" = meta-data ] && { say meta-data
echo '<resource-agent><parameters><parameter name="phrase" private="1"/></parameters></resource-agent>'; exit; }
"""
PARAMETERS = {
    "state": secrets.MAGIC, "passwd": "hush-named", "phrase": "hush-declared", "url": "db://app:hush-url@db/shop",
    "db": "postgres",
}  # fmt: skip
REPEAT = """u=${OCF_RESKEY_url#*app:}
echo "ocf-exit-reason:$OCF_RESKEY_db $OCF_RESKEY_state $OCF_RESKEY_passwd $OCF_RESKEY_phrase ${u%@*}" >&2; exit 1"""
MASKED = "postgres ****** ****** ****** ******"


@pytest.fixture
def node(short_path):
    with lrm_node(short_path) as node:
        secrets.write(node.root, "r1", "state", "hush-stored")
        yield node


def test_secrets_of_every_kind_are_masked_and_the_metadata_is_read_once(node):
    node.agent("Test", f'{METADATA}[ "$1" = monitor ] && exit 7\n{REPEAT}')
    assert node.run("monitor", parameters=PARAMETERS).rc == 7
    assert node.logged() == [], "without output, nothing is needed"
    for _ in range(2):
        result = node.run("start", parameters=PARAMETERS)
        assert (result.exit_reason, result.output) == (MASKED, f"ocf-exit-reason:{MASKED}")
        assert result.parameters == PARAMETERS, "the digests are computed from these"
    assert node.logged() == ["meta-data"]


def test_an_adopted_result_is_masked_with_the_secret_that_its_agent_got(node):
    gate = node.log.with_name("gate")
    node.agent("Test", f"{METADATA}say began; until [ -e {gate} ]; do sleep 0.02; done\n{REPEAT}")
    order = node.order("start", parameters=PARAMETERS)
    node.crmd.send(order)
    wait_for(node.logged, "the agent runs")
    node.kill()
    secrets.write(node.root, "r1", "state", "another")
    node.start()
    node.crmd.send(order)
    gate.touch()
    assert node.crmd.receive(OperationResult).exit_reason == MASKED


def test_no_part_of_a_secret_survives_the_limit_on_output(node):
    filler = f"head -c {MAX_OUTPUT_BYTES - 4} /dev/zero | tr '\\0' ."
    node.agent("Test", f"{METADATA}{{ echo $OCF_RESKEY_state; {filler}; }} >&2; exit 1")
    assert node.run("start", parameters=PARAMETERS).output.startswith("******\n...")


def test_all_values_are_masked_while_the_metadata_hangs(node):
    node.agent("Test", f'[ "$1" = meta-data ] && exec sleep 20\n{REPEAT}')
    assert node.run("start", parameters=PARAMETERS).exit_reason == MASKED.replace("postgres", "******")


def test_the_evidence_of_a_failed_stop_has_no_secret(node):
    start = """[ "$1" = start ] && { sh -c 'sleep 5; :' daemon "$OCF_RESKEY_state" "$OCF_RESKEY_phrase" & exit; }"""
    node.agent("Test", f"{METADATA}{start}\n{REPEAT}")
    node.run("start", parameters=PARAMETERS)
    node.run("stop", parameters=PARAMETERS)
    (evidence,) = (node.root.state_dir / "evidence").iterdir()
    assert "daemon ****** ******" in evidence.read_text()
    assert "hush" not in evidence.read_text()


def test_the_status_of_a_heartbeat_script_is_read_before_it_is_masked(node):
    secrets.write(node.root, "r1", "1", "running")
    node.agent("Script", "echo running", kind="heartbeat")
    result = node.run("monitor", "Script", "heartbeat", parameters={"1": secrets.MAGIC})
    assert (result.rc, result.output) == (0, "******")
