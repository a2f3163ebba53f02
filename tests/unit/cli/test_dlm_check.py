# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha config check`, and with it the status, reports about DLM's fence program."""

import pytest

from ha.cib.model.document import Document
from ha.client import check, configuration
from ha.client.check import examination
from ha.client.check.dlm import dlm_findings
from ha.client.check.shared_result import takeover_threats
from ha.client.check.watched_files import WatchedFiles
from ha.client.errors import ClientError
from ha.client.source.dlm import CONF, PID_FILE
from ha.pe.view import view_of
from tests.unit.cli.test_for_people import CIB, node

PLAIN = CIB.format(quorum="1", fencing="true", n2="true", n2_crmd="online", n2_join="member")


def with_dlm(arguments="-s 0"):
    clone = (
        '<clone id="dlm-clone"><primitive id="dlm" class="ocf" provider="pacemaker" type="controld">'
        f'<instance_attributes id="dlm-s"><nvpair id="dlm-a" name="args" value="{arguments}"/></instance_attributes>'
        "</primitive></clone></resources>"
    )
    return PLAIN.replace("</resources>", clone).encode()


def write(root, path, text):
    root.path(path).parent.mkdir(parents=True, exist_ok=True)
    root.path(path).write_text(text)


@pytest.mark.parametrize(
    ("conf", "arguments", "cause"),
    [
        (None, "-s 0", "dlm_stonith needs Pacemaker"),
        ("# fence_all /bin/true\n", "-f 1", "dlm_stonith needs Pacemaker"),
        ("fence_all /usr/sbin/dlm_stonith\n", "", "dlm_stonith needs Pacemaker"),
        ("fence_all /missing/ha-dlm-fence\n", "", "/missing/ha-dlm-fence is not installed"),
        ("device a /bin/true\ndevice b /missing/b\n", "", "/missing/b is not installed"),
        ("\ufefffence_all /bin/true\r\n", "", ""),
        ("fence_all true\n", "", ""),
        ("enable_fencing=0\n", "", ""),
        (None, "-s 0 -f 0", ""),
        (None, "--fence_all /bin/true", ""),
    ],
)
def test_a_fence_program_that_cannot_work_is_named(short_path, conf, arguments, cause):
    root = node(short_path)
    if conf is not None:
        write(root, CONF, conf)
    found = dlm_findings(root, view_of(with_dlm(arguments), 0))
    assert [cause in each.text for each in found] == [True] * bool(cause)


def test_the_default_program_does_not_hang_where_pacemakers_sockets_are_served(short_path):
    root = node(short_path)
    root.path("/usr/lib").mkdir(parents=True, exist_ok=True)
    root.path("/usr/lib/ha-commands").symlink_to("ha")
    (found,) = dlm_findings(root, view_of(with_dlm(), 0))
    assert "fenced twice" in found.text and "hang" not in found.text


def test_a_node_without_the_resource_is_checked_only_while_the_daemon_runs(short_path):
    root, cluster = node(short_path), view_of(PLAIN.encode(), 0)
    write(root, CONF, "log_debug=1\n")
    assert list(dlm_findings(root, cluster)) == []
    write(root, PID_FILE, "7\n")
    (found,) = takeover_threats("n1", cluster, dlm_findings(root, cluster))
    assert found.remedy.endswith("restart dlm_controld")


def test_every_status_has_the_warning_until_the_file_is_corrected(short_path, monkeypatch):
    root, data = node(short_path), with_dlm()
    monkeypatch.setattr(examination, "read_cib", lambda root, client: data)

    def threats():
        return [each for each in takeover_threats("n1", view_of(data, 0), check.examine(root)) if each.code == "dlm"]

    (found,), stamp = threats(), WatchedFiles(root).stamp()
    assert (found.severity, found.subjects) == ("warning", ("dlm", "n1"))
    write(root, CONF, "fence_all /bin/true\n")
    assert threats() == [] and WatchedFiles(root).stamp() != stamp


def test_only_a_new_dlm_resource_is_refused_without_the_line(short_path):
    root = node(short_path)
    agent = "/usr/lib/ocf/resource.d/pacemaker/controld"
    write(root, agent, "#!/bin/sh\n# $OCF_RESKEY_args\necho '<resource-agent/>'\n")
    root.path(agent).chmod(0o755)

    def compiled(cib, parameters=""):
        text = f"resources: {{dlm: {{agent: 'ocf:pacemaker:controld', clone: true, params: {{{parameters}}}}}}}"
        return configuration.compile_form(root, configuration.parse_form(text.encode(), "c.yaml"), cib, nodes=["n1"])

    cib = Document.empty().root
    with pytest.raises(ClientError, match=r"dlm_stonith needs Pacemaker.*write `fence_all \S*ha-dlm-fence`"):
        compiled(cib)
    compiled(cib, "args: --fence_all /bin/true")
    write(root, CONF, "fence_all /bin/true\n")
    cib.replace(cib[0], compiled(cib).configuration)
    root.path(CONF).unlink()
    assert "dlm_stonith" in "".join(compiled(cib).warnings)
