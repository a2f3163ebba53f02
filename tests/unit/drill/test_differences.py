# SPDX-License-Identifier: GPL-2.0-or-later
"""How the standby n2 may differ from n1, where the resource runs, and how the nodes may differ from each other."""

import time
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from ha.client.drill import running
from ha.client.drill.model import Circumstances
from ha.client.drill.nodes import compare_nodes
from ha.client.drill.tasks import tasks_of
from ha.client.drill.versions import is_older
from ha.client.status.accepted import covers
from ha.drill.model import Facts, HeldFile, Holdings, Interface, Listener, NodeFacts, Report, Use
from ha.root import Root
from tests.unit.drill.samples import MOUNT, after, cluster_of

NOW = 1_800_000_000
WEB = Listener("tcp", "0.0.0.0", 80)
USE = Use(
    accounts=("user shop", "user cache"), owners={"user shop": "/srv/data"}, user="shop", inputs=("/opt/shop.py",),
    settings=("/etc/shop.conf", "/etc/shop/n1.conf"), named=("/etc/shop.pem",), packages=("shop",), listeners=(WEB,),
    neighbours=(Listener("tcp", "127.0.0.53", 80),), memory_kib=2048,
)  # fmt: skip
FILES = {"/opt/shop.py": HeldFile(), "/etc/shop.conf": HeldFile("a"), "/etc/shop.pem": HeldFile(expires_at_s=NOW + 9)}
HELD = Holdings({"user shop": 900, "user cache": 101}, FILES, {"shop": "2.0-1"}, "dpkg")


def node_facts(number, **changes):
    interfaces = {"eth0": Interface((f"192.0.2.{number}/24",)), "docker0": Interface(("172.17.0.1/16",), True)}
    return replace(NodeFacts(host_name=f"n{number}.example", available_kib=4096, interfaces=interfaces), **changes)


def with_file(path, held):
    return replace(HELD, files={name: each for name, each in (FILES | {path: held}).items() if each})


@pytest.fixture
def drill(monkeypatch):
    """Return a function that drills a pair, and returns the result of n2. `blocked` has the silent addresses."""

    def run(held=HELD, *, use=USE, node=None, key="k", blocked=(), facts=None, **circumstances):
        def answer(name, plan):
            run.plans.append(plan)
            own = {"n1": Facts(use=use), "n2": facts or Facts()}[name]
            return Report(
                {"app": own}, key_id="k" if name == "n1" else key,
                node=node_facts(1) if name == "n1" else node or node_facts(2),
                holdings=dict.fromkeys(plan.uses, HELD if name == "n1" else held),
                answered_knocks=tuple(each for each in plan.knocks if each[0] not in blocked),
            )  # fmt: skip

        run.plans = []
        monkeypatch.setattr(running, "run_jobs", lambda _, plans, __: {x: answer(x, plans[x]) for x in plans})
        tasks = tasks_of(cluster_of(after(MOUNT), offline=["n3"]), "app")
        made = running.Run(Root(""), tasks, time.monotonic() + 60, circumstances=Circumstances(NOW, **circumstances))
        return made.results[1]

    monkeypatch.setattr(running, "unfit_nodes", lambda *_: {})
    return run


def ids(result):
    return [each.id for each in (*result.problems, *result.unchecked_items)]


@pytest.mark.parametrize(("held", "code", "sides"), [
    (replace(HELD, ids={"user shop": 901, "user cache": 101}), "account-differs", "id 901 on n2 and 900 on n1"),
    (replace(HELD, ids={"user shop": 900}), "account-differs", "n2 lacks the user cache"),
    (replace(HELD, versions={"shop": "1.9-1"}), "package-differs", "version 1.9-1, but n1 has 2.0-1"),
    (replace(HELD, versions={}), "package-differs", "shop is not installed"),
    (with_file("/opt/shop.py", None), "file-missing", "could not start on n2: /opt/shop.py"),
    (with_file("/etc/shop.conf", HeldFile("b")), "configuration-differs", "/etc/shop.conf differs"),
    (with_file("/etc/shop.conf", HeldFile("a", is_closed=True)), "configuration-differs", "cannot be read by shop"),
    (with_file("/etc/shop.pem", HeldFile()), "configuration-differs", "/etc/shop.pem has no certificate"),
    (with_file("/etc/shop.pem", None), "configuration-differs", "/etc/shop.pem is missing"),
    (with_file("/etc/shop.pem", HeldFile(expires_at_s=NOW - 86_400)), "certificate-expired", "there on 2027-01-14"),
    (replace(HELD, listeners=(Listener("tcp", "::", 80, "apache2"),)), "port-taken", "apache2 has its port 80/tcp"),
])  # fmt: skip
def test_a_difference_is_one_warning_that_shows_both_sides(drill, held, code, sides):
    (problem,) = drill(held).problems
    assert (problem.code, problem.subjects[:2]) == (code, ("app", "n2"))
    assert sides in problem.text and "n2" in problem.remedy


@pytest.mark.parametrize("held", [
    HELD, replace(HELD, ids={"user shop": 900, "user cache": 555}),
    with_file("/etc/shop.pem", HeldFile(expires_at_s=NOW + 99)), with_file("/etc/shop/n1.conf", HeldFile("b")),
    replace(HELD, listeners=USE.neighbours), replace(HELD, listeners=(replace(WEB, protocol="udp"),)),
    replace(HELD, listeners=(replace(WEB, service="blog.service"),)),
])  # fmt: skip
def test_what_is_normal_between_nodes_passes(drill, held):
    assert drill(held, services=frozenset({"blog.service"})).outcome == "ok"


def test_a_newer_package_is_no_warning_and_may_bring_other_files(drill):
    held = replace(HELD, versions={"shop": "2.1-1"}, files={"/etc/shop.conf": HeldFile("b")})
    assert ids(drill(held)) == ["drill-excused:app,n2"]


def test_a_roll_excuses_the_software_but_not_a_start_that_would_fail(drill):
    assert ids(drill(replace(HELD, versions={"shop": "1.0"}), is_rolling=True)) == ["drill-in-roll:app,n2"]
    assert ids(drill(with_file("/opt/shop.py", None), is_rolling=True)) == ["file-missing:app,n2,+opt+shop.py"]


def test_a_drop_in_that_only_the_standby_has_is_a_difference(drill):
    path = "/etc/systemd/system/app.service.d/small.conf"
    (problem,) = drill(with_file(path, HeldFile("c")), facts=Facts(unit_files=(path,))).problems
    assert problem.text.endswith(f"{path} is extra")


def test_an_accepted_difference_does_not_cover_a_further_file(drill):
    held = with_file("/etc/shop.conf", HeldFile("b"))
    (first,) = drill(held).problems
    (second,) = drill(replace(held, files=held.files | {"/etc/shop.pem": HeldFile()})).problems
    acceptance = SimpleNamespace(id=first.id, subjects=first.subjects, causes=())
    assert first.id == second.id and covers(acceptance, first) and not covers(acceptance, second)


@pytest.mark.parametrize(("address", "found"), [("192.0.2.2", ["port-taken:app,n2,80+tcp"]), ("192.0.2.9", [])])
def test_a_service_on_its_nodes_own_address_needs_that_of_the_standby(drill, address, found):
    use = replace(USE, listeners=(replace(WEB, address="192.0.2.1"),))
    assert ids(drill(replace(HELD, listeners=(replace(WEB, address=address),)), use=use)) == found


def test_digests_under_different_keys_are_not_compared(drill):
    assert ids(drill(with_file("/etc/shop.conf", HeldFile("b")), key="other")) == ["drill-keys-differ:app,n2"]


def test_too_little_memory(drill):
    (problem,) = drill(node=node_facts(2, available_kib=1024)).problems
    assert problem.text.endswith("it uses 2 MiB of memory on n1, and 1 MiB are available on n2")


@pytest.mark.parametrize(("blocked", "found", "knocks"), [
    ([], [], ["192.0.2.2"]), (["192.0.2.2"], ["port-blocked:app,n2,80+tcp"], ["192.0.2.2", "192.0.2.1"]),
    (["192.0.2.2", "192.0.2.1"], [], ["192.0.2.2", "192.0.2.1"]),
])  # fmt: skip
def test_the_running_service_is_knocked_on_only_if_the_standby_is_silent(drill, blocked, found, knocks):
    assert ids(drill(blocked=blocked)) == found
    assert [address for plan in drill.plans for address, _ in plan.knocks] == knocks


@pytest.mark.parametrize(("older", "newer"), [
    ("1.9", "1.10"), ("2.0~rc1", "2.0"), ("9.0", "1:1.0"), ("1.22.1-9", "1.22.1-9+deb12u1"), ("1.0", "1.0a"),
    ("1.0a", "1.0+b"), ("2.4.6-97.el9", "2.4.6-100.el9"), ("1.0-9", "1.0.1-1"),
])  # fmt: skip
def test_the_order_of_versions(older, newer):
    assert (is_older(older, newer), is_older(newer, older), is_older(newer, newer)) == (True, False, False)


def about_nodes(*nodes, round_s=1, is_rolling=False):
    """Return the problems of nodes, each given as the id of its signing key and the changes to its facts."""
    layer = {"layer_file": "ha.cf", "layer_settings": {"udpport": "a"}, "key_file": "authkeys"}
    reports = {
        f"n{number}": Report(key_id=key, node=node_facts(number, **{**layer, "accepted_keys": (key,), **changes}))
        for number, (key, changes) in enumerate(nodes, 1)
    }
    results = compare_nodes(list(reports), reports, round_s, is_rolling=is_rolling)
    return sorted({problem.id for each in results for problem in each.problems})


SAME, BOTH_KEYS, OTHER_PORT = ("k", {}), {"accepted_keys": ("k", "new")}, ("k", {"layer_settings": {"udpport": "b"}})


@pytest.mark.parametrize(("nodes", "found"), [
    ([SAME, SAME], []), ([SAME, ("new", {}), SAME], ["cluster-files-differ:n2,key"]),
    ([SAME, ("new", {})], ["cluster-files-differ:n1,key"]), ([SAME, ("k", BOTH_KEYS)], []),
    ([("k", BOTH_KEYS), ("new", BOTH_KEYS)], []), ([SAME, SAME, OTHER_PORT], ["cluster-files-differ:n3,udpport"]),
    ([SAME, ("k", {"absent_interfaces": ("eht1",)})], ["link-interface-missing:n2,eht1"]),
    ([SAME, ("k", {"clock_s": 61})], []), ([SAME, ("k", {"clock_s": 62})], ["clocks-differ"]),
])  # fmt: skip
def test_the_nodes_themselves(nodes, found):
    assert about_nodes(*nodes) == found


def test_a_node_that_cannot_read_its_own_files_has_not_passed():
    (result,) = compare_nodes(["n1"], {"n1": Report(node=node_facts(1))}, 1, is_rolling=False)
    assert ids(result) == ["drill-files-unreadable:n1"]


def test_neither_a_slow_answer_nor_a_roll_makes_the_nodes_differ():
    assert about_nodes(SAME, ("k", {"clock_s": 200}), round_s=199) == []
    assert about_nodes(SAME, OTHER_PORT, is_rolling=True) == []
