# SPDX-License-Identifier: GPL-2.0-or-later
"""Plants a marked secret on a playground in each way that one can be configured, and has agents repeat them.

A secret is `Xq7` and a word that names its way, so a leak shows where it came from.
"""

import re
import shutil
from pathlib import Path

from ha.playground import control
from tests.real.support.forked_ha import run_line
from tests.real.support.waiting import wait_for

MARK = re.compile(r"Xq7[a-z]*")
AGENT = Path(__file__).parent / "agents" / "talker"
AGENT_PATHS = ("/usr/lib/ocf/resource.d/test/talker", "/usr/sbin/fence_talker")

CONFIGURATION = """
options: {cloud-api-key: Xq7option}
nodes:
  n1: {attributes: {ipmi_password: Xq7nodeattribute}}
fencing:
  devices:
    power-switch: POWER_SWITCH
    pdu:
      agent: fence_talker
      params:
        pcmk_host_list: n2
        pcmk_reboot_retries: 1
        password: Xq7fencename
        opaque: Xq7fenceprivate
        url: "https://admin:Xq7fenceurl@pdu.invalid/"
        plain: {file: FOLDER/fence-secret}
  levels: [{target: n2, index: 1, devices: [pdu]}]
resources:
  named:
    agent: "ocf:test:talker"
    params: {password: Xq7former, opaque: Xq7private, typed: Xq7typed, described: Xq7described}
    meta: {api_token: Xq7meta}
  embedded:
    agent: "ocf:test:talker"
    params:
      url: "postgres://app:Xq7userinfo@db.invalid/x https://api.invalid/v1?token=Xq7query"
      options: "--password Xq7longoption -p Xq7shortoption -o user=me,password=Xq7mount,ro"
      plain: "Server=db.invalid;Pwd=Xq7connection;Database=x"
  stored:
    agent: "ocf:test:talker"
    params: {plain: {file: FOLDER/file-secret}, options: {env: PLANTED}}
  model: {agent: "ocf:test:talker", is-template: true, params: {opaque: Xq7template}}
  team:
    params: {password: Xq7group}
    group:
      - member: {template: model, monitor: 1h}
  cloned:
    agent: "ocf:test:talker"
    clone: true
    params:
      - score: 1
        rule: {all: [{attribute: "#uname", operation: eq, value: n2}]}
        values: {typed: Xq7rule}
      - values: {typed: Xq7otherwise}
    operations: [{name: monitor, interval: 1h, timeout: 60s, params: {password: Xq7operation}}]
  box:
    meta: {target-role: Stopped}
    bundle: {podman: {image: none, options: "-e DB_PASSWORD=Xq7bundle"}}
constraints:
  - location: {resource: box, node: n1, score: -INFINITY, resource-discovery: never}
  - location: {resource: box, node: n2, score: -INFINITY, resource-discovery: never}
alerts:
  pager:
    path: FOLDER/talker
    params: {password: Xq7alert}
    select: [fencing]
    recipients: [{value: "https://chat.invalid/hooks/Xq7webhook", params: {token: Xq7recipient}}]
"""
NODE_FILES = {
    "/etc/default/heartbeat": "https_proxy=http://me:Xq7proxy@proxy.invalid:3128\nAPI_TOKEN=Xq7environment\n",
    "/etc/pacemaker/authkey": "Xq7remotekey",
}
HA_CF = """
# tie_breaker http https://me:Xq7tiebreaker@witness.invalid/x
# stonith_host * apc 192.0.2.1 me Xq7stonithhost
"""
COMMANDS = (
    "ha resource set named password=Xq7name",
    "ha resource create verb ocf:test:talker password=Xq7verb",
    "cibsecret set stored url Xq7cibsecret",
    "attrd_updater --name db_password --update Xq7transient",
)

OUTSIDE_THE_CIB = {
    "Xq7file", "Xq7fencefile", "Xq7variable", "Xq7cibsecret", "Xq7proxy", "Xq7environment", "Xq7remotekey",
    "Xq7tiebreaker", "Xq7stonithhost",
}  # fmt: skip
"""Not even the commands that print the CIB may show these."""
NOT_FOR_AGENTS = {
    "Xq7option", "Xq7nodeattribute", "Xq7transient", "Xq7bundle", "Xq7remotekey", "Xq7tiebreaker", "Xq7stonithhost",
}  # fmt: skip
ALL = OUTSIDE_THE_CIB | set(MARK.findall(" ".join([CONFIGURATION, *COMMANDS])))


def plant(cluster):
    """Configure the secrets, and wait until agents have repeated them. Return each command with what it printed."""
    folder, printed = cluster.folder, {}

    def run(line, check=True):
        done = run_line(line, control.environment(cluster.layout, "n1"), timeout_s=300)
        assert done.returncode == 0 or not check, f"{line}\n{done.stdout}"
        printed[line] = done.stdout
        return done.stdout

    for node in cluster.layout.nodes:
        _write_files(cluster.layout.root(node), folder / "heard")
        cluster.run(node, "ha", "supervisorctl", "restart", "stonithd", "lrmd")  # they read the environment file
    shutil.copy(AGENT, folder)
    (folder / "file-secret").write_text("Xq7file")
    (folder / "fence-secret").write_text("Xq7fencefile")
    switch = f"{{agent: fence_playground, params: {{socket: {cluster.layout.hub_socket}}}}}"
    (folder / "cluster.yaml").write_text(CONFIGURATION.replace("POWER_SWITCH", switch).replace("FOLDER", str(folder)))
    cluster.settle()

    run(f"PLANTED=Xq7variable ha plan --file {folder}/cluster.yaml --save {folder}/saved-plan")
    run(f"PLANTED=Xq7variable ha apply --yes --no-wait {folder}/cluster.yaml")
    for line in COMMANDS:
        cluster.settle()
        run(line + " --no-wait" * line.startswith("ha "))
    cluster.settle()
    run("ha fencing drill pdu", check=False)
    run("! stonith_admin --reboot n2")

    wait_for(lambda: "Xq7webhook" in (folder / "heard").read_text(), "the alert is sent")
    unexpected = set((folder / "heard").read_text().split()) ^ (ALL - NOT_FOR_AGENTS)
    assert not unexpected, f"the agents were or were not given {unexpected}"
    cluster.settle()
    return printed


def _write_files(root, heard):
    for name in (*AGENT_PATHS, *NODE_FILES):
        root.path(name).parent.mkdir(parents=True, exist_ok=True)
    for name in AGENT_PATHS:
        shutil.copy(AGENT, root.path(name))
    for name, text in NODE_FILES.items():
        root.path(name).touch(0o600)
        root.path(name).write_text(text)
    for path, text in ((root.path("/etc/default/heartbeat"), f"TALKER_HEARD={heard}\n"), (root.ha_cf, HA_CF)):
        with path.open("a") as file:
            file.write(text)
