# SPDX-License-Identifier: GPL-2.0-or-later
"""What a remote user sees of secrets, and what the YAML of a remote user can do."""

import json
import socket
import subprocess
import sys

import msgspec
import pytest
from lxml import etree

from ha.client.configuration import merge_form, parse_form
from ha.client.errors import ClientError
from ha.client.exporting import masked_yaml
from ha.client.plan.differences import differences
from ha.client.secrets.masked_cib import masked
from ha.config.form.export import export_data
from ha.config.form.writing import to_yaml
from ha.mgmtd.jobs.model import Message, Operation, PlanJob, Refused, RehearsalJob, Rehearsed, Yaml
from ha.root import Root

CIB = """<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config/><nodes/>
<resources>
  <template id="base" class="ocf" provider="heartbeat" type="Dummy"><instance_attributes id="t">
    <nvpair id="t1" name="secret_access_key" value="hush-template"/></instance_attributes></template>
  <primitive id="db" class="ocf" provider="heartbeat" type="Dummy" description="log in with hush-password">
    <instance_attributes id="d">
      <nvpair id="d1" name="password" value="hush-password"/>
      <nvpair id="d2" name="pin" value="987"/>
      <nvpair id="d3" name="url" value="postgres://app:hush-url@db/main"/>
      <nvpair id="d4" name="connect" value="host=db password=hush-assigned"/>
      <nvpair id="d5" name="state" value="lrm://"/>
      <nvpair id="d6" name="phrase" value="hush-private"/>
      <nvpair id="d7" name="user" value="postgres"/>
    </instance_attributes></primitive>
</resources><constraints/>
<rsc_defaults><meta_attributes id="r"><nvpair id="r1" name="api-key" value="hush-default"/></meta_attributes>
</rsc_defaults>
<alerts><alert id="chat" path="/bin/true">
  <recipient id="c1" value="https://chat.example/hook?key=hush-first"/>
  <recipient id="c2" value="https://mail.example/hook?key=hush-second"/>
</alert></alerts>
</configuration><status><node_state id="1" uname="n1"><lrm><lrm_resources><lrm_resource id="db">
<lrm_rsc_op id="o" op-secure-params=" phrase user "/></lrm_resource></lrm_resources></lrm></node_state></status></cib>
"""
SHOWN = to_yaml(export_data(masked(etree.fromstring(CIB), {"phrase", "user"})))


@pytest.fixture
def merged(short_path):
    def merge(text, cib=CIB):
        form = msgspec.structs.replace(parse_form(text.encode(), "request"), is_remote=True)
        root = Root.choose(short_path)
        return merge_form(root, form, etree.fromstring(cib), offline=True, for_writing=True)[0].configuration

    return merge


@pytest.fixture
def planned(short_path):
    """The message with which a job's process ends a plan or a rehearsal for the file CIB."""

    def plan(subject, cib=CIB):
        subject = Yaml(subject.encode()) if isinstance(subject, str) else subject
        job = subject if isinstance(subject, RehearsalJob) else PlanJob(subject, None)
        (short_path / "cib.xml").write_text(cib)
        ours, theirs = socket.socketpair()
        with ours, ours.makefile("rb") as messages:
            ours.sendall(msgspec.json.encode(job) + b"\n")
            with theirs:
                subprocess.run(
                    [sys.executable, "-m", "ha.mgmtd.jobs", short_path, str(theirs.fileno())], check=True, timeout=60,
                    pass_fds=[theirs.fileno()], env={"CIB_file": str(short_path / "cib.xml")}, start_new_session=True,
                )  # fmt: skip
            return msgspec.json.decode(messages.readlines()[-1], type=Message)

    return plan


def values(root):
    return {each.get("id"): (each.get("value"), each.get("description")) for each in root.iterfind(".//*[@id]")}


def test_only_secrets_are_masked():
    assert [word for word in ("hush", "987", "lrm://") if word in SHOWN] == []
    assert "user: postgres" in SHOWN
    assert "postgres://******@db/main" in SHOWN


def test_masks_keep_the_stored_values(merged):
    assert values(merged(SHOWN)) == values(etree.fromstring(CIB)[0])


def test_a_mask_follows_its_element_when_another_is_deleted(merged):
    text = 'alerts: {chat: {path: /bin/true, recipients: ["https://mail.example/******"]}}'
    assert merged(text).xpath(".//recipient/@value") == ["https://mail.example/hook?key=hush-second"]


@pytest.mark.parametrize(
    ("old", "new", "key"),
    [
        ("  db:", "  renamed:", "resources.renamed.params.password"),
        ("password:", "passwd:", "resources.db.params.passwd"),
        ("@db/main", "@elsewhere/main", "resources.db.params.url"),
        ("log in with", "use", "resources.db"),
    ],
)
def test_a_mask_without_a_stored_value_is_an_error(merged, old, new, key):
    with pytest.raises(ClientError, match=rf"request:\d+: {key}: the mask"):
        merged(SHOWN.replace(old, new, 1))


@pytest.mark.parametrize("source", ["file: {file}", "file: {file}.missing", "env: PATH"])
def test_files_and_variables_are_refused(merged, short_path, source):
    (short_path / "secret").write_text("hush")
    params = f"{{password: {{{source.format(file=short_path / 'secret')}}}}}"
    with pytest.raises(ClientError, match=r"request:1: resources.db.params.password: a secret cannot come from"):
        merged(f"resources: {{db: {{agent: 'ocf:heartbeat:Dummy', params: {params}}}}}")


def test_json_is_read_with_tabs_and_surrogate_pairs(merged):
    text = "\N{GRINNING FACE}\t\\ud83d\\ude00"
    data = {"resources": {"db": {"agent": "ocf:heartbeat:Dummy", "description": text}}}
    for layout in ({"indent": "\t"}, {"separators": (",", ":")}):
        assert values(merged(json.dumps(data, **layout)))["db"] == (None, text)


def test_a_plan_shows_neither_old_nor_new_secrets(planned):
    text = SHOWN.replace('"******"', "hush-new").replace("******", "hush-other").replace("log in with hush-other", "a")
    answer = planned(text.replace("state: hush-new", "state: /tmp/db"))
    assert "password: (hidden) -> (hidden)" in answer.change.differences[1].details
    assert "hush" not in repr(answer)


@pytest.mark.heavy
@pytest.mark.parametrize("value", ["*hush-new", "!hush-new", "[hush-new"])
def test_a_syntax_error_does_not_repeat_a_secret(planned, value):
    answer = planned(f"resources:\n  db:\n    params:\n      password: {value}\n")
    assert isinstance(answer, Refused)
    assert answer.text.startswith("request:4: ")
    assert "hush" not in answer.text


@pytest.mark.heavy
@pytest.mark.parametrize(
    "ask",
    [
        lambda guess: Operation("ha.client.resources:move", "db", {"node": f"a {guess} b"}),
        lambda guess: SHOWN.replace('password: "******"', f"password: {guess}"),
        lambda guess: SHOWN.replace("log in with ******", f"log in with {guess}"),
        lambda guess: SHOWN.replace("user: ", f"state: a {guess} b\n      user: "),
    ],
)
def test_a_right_guess_gets_the_same_answer_as_a_wrong_one(planned, ask):
    assert ask("one") != ask("another")
    right, wrong = (repr(planned(ask(guess))) for guess in ("hush-password", "hush-passwork"))
    assert right == wrong.replace("passwork", "password")


@pytest.mark.heavy
def test_the_warnings_and_problems_of_a_rehearsal_do_not_repeat_a_secret(planned):
    resources = "resources: {web: {agent: ocf:heartbeat:Dummy, params: {password: hush-new}}}"
    constraints = "constraints: [{location: {resource: web, node: hush-new, score: 1}}]"
    job = RehearsalJob(f"nodes: {{n1: {{}}}}\n{resources}\n{constraints}\n".encode(), 1)
    answer = planned(job, CIB[: CIB.index("<status>")] + "<status/></cib>")
    assert isinstance(answer, Rehearsed), answer
    report = json.loads(bytes(answer.report))
    assert any("******" in each for each in report["warnings"])
    assert "hush" not in json.dumps([report["warnings"], report["problems"]])


def test_recipients_that_look_alike_are_kept_together_but_not_chosen_from(merged):
    cib = CIB.replace("mail.example", "chat.example")
    text = "alerts: {{chat: {{path: /bin/true, recipients: [{}]}}}}".format
    one = "https://chat.example/******"
    assert values(merged(text(f"{one}, {one}"), cib)) == values(etree.fromstring(cib)[0])
    with pytest.raises(ClientError, match="several recipients that look alike"):
        merged(text(one), cib)


def test_the_metadata_of_an_agent_that_never_ran_decides(short_path):
    root = Root.choose(short_path)
    agent = root.path("/usr/lib/ocf/resource.d/test/Own")
    agent.parent.mkdir(parents=True)
    xml = '<resource-agent><parameters><parameter name="phrase" private="1"/></parameters></resource-agent>'
    agent.write_text(f"#!/bin/sh\necho '{xml}'\n")
    agent.chmod(0o755)
    text = CIB.replace('"heartbeat" type="Dummy"', '"test" type="Own"').replace(" phrase user ", "")
    before, after = etree.fromstring(text), etree.fromstring(text.replace("hush", "hush-new"))
    assert "hush" not in masked_yaml(root, before)
    assert "hush" not in repr(differences(before, after, root))
    assert "phrase: (hidden) -> (hidden)" in repr(differences(before, after, root))
