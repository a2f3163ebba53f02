# SPDX-License-Identifier: GPL-2.0-or-later
"""Secrets of every kind, which agents have repeated, appear in no route, command, log, report or readable file."""

import contextlib
import gzip
import itertools
import re
import stat
from pathlib import Path

import pytest

from ha.client.tokens import Role, create_token
from ha.playground import control
from tests.real.support import planted_secrets
from tests.real.support.forked_ha import run_line, running
from tests.real.support.mgmtd_server import serving
from tests.real.support.planted_secrets import ALL, MARK, OUTSIDE_THE_CIB
from tests.real.support.waiting import wait_for

pytestmark = [pytest.mark.gate, pytest.mark.heavy]

RESOURCES = ("named", "embedded", "stored", "member", "cloned", "pdu")
NEW = 'new: {agent: "ocf:test:talker", params: {opaque: Xq7put}}'
GUESSES = ("Xq7name", "Xq7nome")
REPEATED = re.compile(r"the agent repeats \*{6}")
"""Shows that an agent's output has reached the place that is searched."""

WITH_JSON = (
    "ha status --full", "ha timeline", "ha log show --all-nodes --lines 100000", "ha fencing status",
    "ha config diff 1", "ha resource set named typed=Xq7dryrun --dry-run",
)  # fmt: skip
MASKING_COMMANDS = (
    *WITH_JSON, *(f"{line} --output-as json" for line in WITH_JSON),
    "ha explain named", "ha fencing history", "ha config check", "ha config history", "ha resource list",
    "ha rehearse --all", "ha resource delete embedded --dry-run",
    "ha metrics", "ha node list", "ha constraint list", "ha keys list", "ha web token list", "ha apphb status",
    "ha supervisorctl status", "ha plan -- crm_resource -r named -p opaque -v Xq7planned",
    "crm_mon -1 -r -f -o --fence-history=3", "crm_resource --list-all-operations", "crm_resource --why",
    "crm_failcount --query --resource named", "crm_verify --live-check -V", "crm_simulate --live-check --simulate",
    "stonith_admin --history '*' --verbose", "stonith_admin --query pdu", "stonith_admin --list-targets pdu",
    "cibadmin --query --xpath //lrm",
)  # fmt: skip
CIB_COMMANDS = (
    "cibadmin --query", "ha config export", "ha resource show stored", "ha resource show pdu", "ha option list",
    "ha node attribute n1", "crm_mon --output-as xml", "crm_resource --query-xml --resource stored",
)  # fmt: skip
"""These print what the caller may read in the CIB."""


@pytest.fixture(scope="module")
def cluster():
    with running(2, "vm") as playground:
        yield playground


@pytest.fixture(scope="module", autouse=True)
def printed(cluster):
    return planted_secrets.plant(cluster)


@pytest.fixture(scope="module")
def token(cluster):
    return create_token(cluster.layout.root("n1"), "searcher", Role.ADMIN)


@pytest.fixture(scope="module")
def answers(cluster, token):
    """The answers of every route that reads, and of the verbs and changes, to an admin, who may use them all."""
    root = cluster.layout.root("n1")
    with serving(root.log_dir / "mgmtd.log", "--root", root.prefix) as mgmtd, mgmtd.client(token) as client:
        wait_for(lambda: client.get("/v1/status").is_success, "mgmtd knows the token")
        found = {}

        def ask(method, path, label="", may_fail=False, **options):
            answer = client.request(method, path, **options)
            assert answer.is_success or (may_fail and answer.status_code != 500), f"{method} {path}: {answer.text}"
            found[f"{method} {path}{label}"] = f"{answer.status_code} {dict(answer.headers)} {answer.text}"
            return answer

        config = ask("GET", "/v1/config")
        changed = config.text.replace("\nresources:\n", f"\nresources:\n  {NEW}\n")
        assert changed != config.text
        ask("POST", "/v1/plan", content=changed)
        ask("POST", "/v1/plan", " of a deletion", content="{resources: {}, constraints: []}")
        ask("POST", "/v1/plan", " of a mistake", may_fail=True, content=config.text.replace(":talker", ":nosuch"))
        ask("POST", "/v1/rehearse", content=changed)
        ask("POST", "/v1/resources/named/drill")
        ask("POST", "/v1/fencing/drill")
        for path, methods in ask("GET", "/openapi.json").json()["paths"].items():
            names = ("n2",) if "/nodes/" in path else RESOURCES if "get" in methods else RESOURCES[:1]
            pattern = path.replace("{collection}", "resources")
            for filled in {re.sub(r"\{\w+\}", name, pattern) for name in names} - {"/v1/events"}:
                if "get" in methods:
                    ask("GET", filled, may_fail=True)
                elif "post" in methods and filled != path:
                    ask("POST", f"{filled}?dry_run=true", may_fail=True)
        ask("GET", "/v1/log?text=repeats&limit=2000")
        listed = ask("GET", "/v1/config/history").json()["configurations"]
        former = next(each["number"] for each in listed if "embedded" in str(each["differences"]))
        ask("GET", f"/v1/config/history/{listed[-1]['number']}/diff?to={former}")
        ask("POST", f"/v1/config/history/{former}/restore?dry_run=true")
        assert "db_password" in ask("GET", "/v1/nodes/n1/details").text
        assert "DB_PASSWORD" in ask("GET", "/v1/resources/box/details").text
        for guess in GUESSES:
            body = {"node": f"a {guess} b"}
            ask("POST", "/v1/resources/named/move?dry_run=true", f" to {guess}", may_fail=True, json=body)
        with client.stream("GET", "/v1/events") as stream:
            found["GET /v1/events"] = "\n".join(
                itertools.takewhile(lambda line: "keepalive" not in line, stream.iter_lines())
            )
        ask("PUT", "/v1/config?wait=false", content=changed, headers={"If-Match": config.headers["ETag"]})
    cluster.settle()
    return found


@pytest.fixture(scope="module")
def assert_clean(cluster, token):
    """A function that searches named texts for the marked secrets, the cluster's key and the token."""
    key = cluster.layout.root("n1").authkeys.read_text().split()[-1]
    secret = re.compile("|".join((MARK.pattern, re.escape(key), re.escape(token))))

    def search(texts, allowed=frozenset()):
        leaks = {
            (name, hit[0]): f"{name}: {text[max(0, hit.start() - 80) : hit.end()]!r}"
            for name, text in texts.items()
            for hit in secret.finditer(text)
            if hit[0] not in allowed
        }
        if leaks:
            pytest.fail("\n".join(leaks.values()))

    return search


def outputs(cluster, lines):
    def output(line):
        done = run_line(line, control.environment(cluster.layout, "n1"))
        assert done.returncode not in (2, 64, 127), f"{line} did not run: {done.stdout}"
        return done.stdout

    return {line: output(line) for line in lines}


def files_in(*folders, mode=stat.S_IRUSR):
    """Return the text of each regular file that has one of these permission bits."""
    found = {}
    for path in (path for folder in folders for path in folder.rglob("*")):
        with contextlib.suppress(FileNotFoundError):  # jobs come and go
            if stat.S_ISREG(path.lstat().st_mode) and path.lstat().st_mode & mode:
                found[path] = path.read_text(errors="replace")
    return found


def test_no_route_shows_a_secret(answers, assert_clean):
    assert_clean({name: text for name, text in answers.items() if not name.endswith(GUESSES)})
    repeating = ("status", "events", "fencing", "resources/embedded/details", "log?text=repeats&limit=2000")
    assert all(REPEATED.search(answers[f"GET /v1/{name}"]) for name in repeating)


def test_no_route_lets_a_caller_test_a_guess(answers):
    right, wrong = (answers[f"POST /v1/resources/named/move?dry_run=true to {guess}"] for guess in GUESSES)
    assert right.rpartition("} ")[2].replace(GUESSES[0], GUESSES[1]) == wrong.rpartition("} ")[2]
    assert set(re.findall(r'"definition": ?"(\w*)"', answers["GET /v1/fencing"])) == {""}, "a digest of a password"


def test_no_command_shows_a_secret(cluster, printed, assert_clean):
    texts = printed | outputs(cluster, MASKING_COMMANDS)
    assert_clean(texts)
    assert all(REPEATED.search(texts[line]) for line in ("ha status --full", "ha fencing status"))


def test_the_commands_that_print_the_cib_show_only_what_it_holds(cluster, assert_clean):
    texts = outputs(cluster, CIB_COMMANDS)
    assert_clean(texts, allowed={"Xq7put", *ALL - OUTSIDE_THE_CIB})
    assert set(MARK.findall(texts["cibadmin --query"])) >= ALL - OUTSIDE_THE_CIB - {"Xq7former"}


@pytest.mark.parametrize("command", ["ha report", "crm_report --from '2020-01-01 00:00:00'"])
def test_no_report_has_a_secret(cluster, answers, assert_clean, command, tmp_path):
    texts = outputs(cluster, [f"{command} {tmp_path}/report"])
    archive = gzip.decompress((tmp_path / "report.tar.gz").read_bytes()).decode(errors="replace")
    assert_clean({**texts, "the archive": archive})
    assert REPEATED.search(archive)
    assert all(f"{node}/{name}" in archive for node in ("n1", "n2") for name in ("cib.xml", "logs/ha-log"))


def test_no_log_has_a_secret(cluster, answers, assert_clean):
    logs = files_in(*(cluster.layout.root(node).log_dir for node in cluster.layout.nodes))
    assert_clean(logs)
    assert any(map(REPEATED.search, logs.values()))


def test_others_read_no_secret_in_files_or_titles_and_haclient_only_those_of_the_cib(cluster, answers, assert_clean):
    roots = [cluster.layout.root(node) for node in cluster.layout.nodes]
    folders = [folder for root in roots for folder in (root.state_dir, root.run_dir)]
    public = files_in(*folders, mode=stat.S_IROTH) | files_in(Path("/dev/shm"), mode=stat.S_IROTH | stat.S_IRGRP)
    assert stat.S_IMODE((cluster.folder / "saved-plan").stat().st_mode) == 0o600
    for pid in (pid for node in cluster.layout.nodes for pid in cluster.order(f"pids {node}").split()):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            public[pid] = Path(f"/proc/{pid}/cmdline").read_text(errors="replace")
    assert_clean(public)
    assert_clean(files_in(*folders, mode=stat.S_IRGRP), allowed={"Xq7put", *ALL - OUTSIDE_THE_CIB})
    assert any("Xq7cibsecret" in text for text in files_in(*folders).values()), "the search finds what is there"
