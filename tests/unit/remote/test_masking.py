# SPDX-License-Identifier: GPL-2.0-or-later
"""connectd masks the secrets of a resource in the results of a remote node."""

from ha.lib.machine import Received
from ha.lrm.msg import GetMetadata, Metadata, OperationResult
from ha.remote.core.agent_secrets import WITHHELD
from ha.remote.core.context import LRMD
from tests.unit.remote.scripted_host import Bench

METADATA = '<resource-agent><parameters><parameter name="phrase" private="1"/></parameters></resource-agent>'
PARAMETERS = {"password": "hush-named", "phrase": "hush-declared", "db": "postgres"}
PRINTED = "postgres hush-named hush-declared"


def failed_start(parameters, *, has_metadata):
    bench = Bench()
    host = bench.connect()
    bench.run("start", parameters=parameters)
    (request,) = bench.take(GetMetadata)
    if has_metadata:
        bench.step(Received(LRMD, Metadata(request_id=request.request_id, rc=0, xml=METADATA)))
    host.begin()(1, rsc_exit_reason=PRINTED, rsc_output=PRINTED)
    (result,) = bench.take(OperationResult)
    return result.exit_reason, result.output


def test_secrets_are_masked_by_name_and_by_the_metadata():
    assert failed_start(PARAMETERS, has_metadata=True) == ("postgres ****** ******",) * 2


def test_all_values_are_masked_until_the_metadata_is_known():
    assert failed_start(PARAMETERS, has_metadata=False) == ("****** ****** ******",) * 2


def test_the_output_of_a_resource_with_stored_secrets_is_withheld():
    assert failed_start({"phrase": "lrm://"}, has_metadata=True) == (WITHHELD, "")
