# SPDX-License-Identifier: GPL-2.0-or-later
"""Real users under ACLs read no more through files, commands or reports than through the CIB.

`python -m` of this file runs in namespaces of its own, where the node has the machine's paths and users.
"""

import gzip
import os
import subprocess
from pathlib import Path

import pytest

from tests.real.support.real_root import run_on_real_root
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.gate

HIDDEN = ("payroll", "Tr0ub4dor", "vault-7")
"""A resource's name, its password, and a parameter that is not secret but hidden."""
CONFIGURATION = """
fencing:
  devices:
    power: {agent: fence_dummy, params: {pcmk_host_list: solo, status_file: /run/power}}
resources:
  public: {agent: Dummy}
  payroll: {agent: "ocf:pacemaker:Dummy", params: {passwd: Tr0ub4dor, fake: vault-7}, monitor: 1s}
defaults:
  operation: {timeout: 300s}
acls:
  roles:
    most:
      permissions:
        - {kind: read, xpath: /cib}
        - {kind: deny, reference: payroll}
        - {kind: deny, xpath: //transient_attributes}
        - {kind: deny, xpath: //acls}
    all: {permissions: [{kind: read, xpath: /cib}]}
  users: {limited: [most], auditor: [all]}
"""
PLACES = "/var/lib/heartbeat /var/log/heartbeat /var/log/ha-log* /run/heartbeat /dev/shm"
SEARCH = f"grep -rlsa -D skip -e payroll -e Tr0ub4dor {PLACES}"
READERS = ("ha status --full", "ha metrics", "ha timeline", "ha config history", "ha fencing status")
RUNNER = "ha-runner solo reload-agent payroll"


def test_acls_also_cover_files_commands_and_reports(tmp_path):
    run_on_real_root(__name__, tmp_path)


def run(user, line, check=False):
    """Run a shell command as a user. The result's stdout includes the errors."""
    switch = ["setpriv", "--reuid", user, "--regid", "root" if user == "root" else "haclient", "--init-groups"]
    done = subprocess.run([*switch, "sh", "-c", line], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    done.stdout = done.stdout.decode(errors="replace")
    print(f"{user}$ {line} -> {done.returncode}\n{done.stdout[-1500:]}")
    assert "Traceback" not in done.stdout
    assert done.returncode == 0 or not check
    return done


def output(user, line):
    return run(user, line, check=True).stdout


def report(user):
    """Return the text of all files in the user's report."""
    output(user, f"ha report /run/reports/{user}.tar.gz")
    return gzip.decompress(Path(f"/run/reports/{user}.tar.gz").read_bytes()).decode(errors="replace")


def hidden_in(text):
    return [line for line in text.splitlines() if any(word in line for word in HIDDEN)]


def start_node():
    Path("/run/cluster.yaml").write_text(CONFIGURATION)
    output("root", "useradd -M -N -g haclient limited && useradd -M -N -g haclient auditor; mkdir -m 1777 /run/reports")
    output("root", "ha cluster init own --profile default --node solo=127.0.0.1 --self solo --cib /run/cluster.yaml")
    with open("/etc/ha.d/ha.cf", "a") as ha_cf:
        ha_cf.write("logfile /var/log/ha-log\n")
    subprocess.run(["rmd"], check=True)
    output("root", "ha cluster start && crm_resource --fail --resource payroll --node solo && crm_resource --wait")


def set_acls(value):
    output("root", f"crm_attribute --name enable-acl --update {value}")
    wanted = 0o600 if value == "true" else 0o640
    wait_for(lambda: os.stat("/var/log/ha-log").st_mode & 0o777 == wanted, f"the files follow enable-acl={value}")


def begin_slow_operation():
    """Begin a long reload of the hidden resource, so that the DC, lrmd and the process list all have its name."""
    output("root", "crm_resource --resource payroll --set-parameter op_sleep --parameter-value 280")
    wait_for(lambda: RUNNER in run("root", "cat /proc/[0-9]*/cmdline").stdout, "the reload begins")


def main():
    start_node()
    assert "/var/lib/heartbeat/pengine/" in run("limited", SEARCH).stdout, "without ACLs, haclient reads the files"

    set_acls("true")
    assert "enable-acl" in run("limited", "ha log show").stdout
    output("limited", "crm_resource --wait && crmadmin --dc_lookup")

    # A user who may read the whole CIB sees every problem, but no log: logs also show earlier configurations.
    assert "simulated failure" in output("auditor", "ha status")
    assert run("auditor", SEARCH).stdout == ""

    begin_slow_operation()
    assert "public" in (view := output("limited", "cibadmin --query"))
    assert hidden_in(view) == []
    assert run("limited", SEARCH).stdout == ""
    assert hidden_in(run("limited", f"find {PLACES}").stdout) == []
    assert {line: hidden for line in READERS if (hidden := hidden_in(run("limited", line).stdout))} == {}
    assert "public" in (text := report("limited"))
    assert not (hidden := hidden_in(text)), hidden
    assert "ha-lrmd solo" in text
    assert "pengine/" in (text := report("hacluster"))
    assert "start of payroll" in text
    assert RUNNER in text

    set_acls("false")
    assert "payroll" in output("limited", "ha log show")


if __name__ == "__main__":
    main()
