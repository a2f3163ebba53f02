# SPDX-License-Identifier: GPL-2.0-or-later
"""A tie-breaker is trusted only after racing writers: the race, and the proof that a running node keeps."""

from __future__ import annotations

import contextlib
import errno
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from ha.ccm import proof_file
from ha.ccm.io import prover, race
from ha.ccm.io.choice import register_of
from ha.ccm.io.folder import MARK, FolderRegister
from ha.ccm.io.http import HttpRegister
from ha.ccm.io.race import Race
from ha.ccm.model.proof import Proof
from ha.ccm.model.register import Grant, encode
from ha.heartbeat.model.tie_breaker import TieBreakerConfig
from tests.real.support.waiting import wait_for
from tests.unit.ccm.test_register import CLAIM, store  # noqa: F401

GRANT = encode(Grant(nodes=("n1", "n2"), instance=3, base=2, life="x", members={"n1": "x"}))
CONDITIONS = ("If-Match", "If-None-Match")


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    monkeypatch.setattr(race, "EXTRA_ROUNDS_S", 0)
    monkeypatch.setattr(prover, "WITHDRAWAL_POLL_S", 0.01)


@pytest.fixture
def server(request):
    return request.getfixturevalue("store")


def raced(server, query=""):
    return Race(HttpRegister(server.url + query, 5_000)).run()


def test_an_atomic_server_is_proven_and_left_as_it_was(server):
    server.data = GRANT
    assert raced(server) == Proof(server.url, "proven")
    assert server.objects == {CLAIM: GRANT}
    assert {method for method, path, _ in server.requests if path == CLAIM} == {"GET"}


@pytest.mark.parametrize("condition", CONDITIONS)
def test_a_server_that_is_racy_for_one_condition_is_unsafe(server, condition):
    server.racy = (condition,)
    proof = raced(server)
    assert proof.verdict == "unsafe"
    assert "both halves" in proof.trouble
    assert server.objects == {}


def test_a_server_that_ignores_conditions_is_unsafe_and_gets_no_empty_claim(server):
    server.heeds_conditions = False
    assert raced(server).verdict == "unsafe"
    assert server.objects == {}


def test_several_nodes_prove_at_once(server):
    with ThreadPoolExecutor(3) as pool:
        assert [proof.verdict for proof in pool.map(raced, [server] * 3)] == ["proven"] * 3


def test_a_server_that_forbids_deleting_keeps_one_trial_key(server):
    server.deletes = False
    test = Race(HttpRegister(server.url, 5_000))
    assert [test.run().verdict, test.run().verdict] == ["proven", "proven"]
    assert len(server.objects) == 1


@pytest.mark.parametrize(
    ("setting", "value", "cause"),
    [
        ("put_status", 409, "does the parent folder exist"),
        ("put_status", 412, "every write is rejected"),
        ("put_status", 403, "grant.trial-* is answered 403"),
        ("status", 404, "is answered 404"),
        ("status", 503, "is answered 503"),
        ("etags", False, "strong ETag"),
        ("data", b"<html>", "something other than a claim"),
    ],
)
def test_a_server_that_cannot_store_a_claim_is_unproven(server, setting, value, cause):
    setattr(server, setting, value)
    proof = raced(server, "?sig=s3cret")
    assert proof.verdict == "unproven"
    assert cause in proof.trouble
    assert "s3cret" not in repr(proof)
    assert len(server.requests) < 100
    assert all(path.endswith("?sig=s3cret") for _, path, _ in server.requests)


def test_the_claim_survives_a_server_that_ignores_the_path(server):
    server.has_one_object, server.data = True, GRANT
    assert raced(server).verdict == "unproven"
    assert server.data == GRANT


def test_a_write_has_the_header_that_azure_requires(server):
    HttpRegister(server.url, 5_000).write("", GRANT)
    assert server.requests[0][2]["x-ms-blob-type"] == "BlockBlob"


def test_a_folder_is_proven_and_left_as_it_was(tmp_path):
    (tmp_path / MARK).touch()
    assert Race(FolderRegister(str(tmp_path))).run().verdict == "proven"
    assert os.listdir(tmp_path) == [MARK]


def test_a_share_without_hard_links_is_unproven(tmp_path, monkeypatch):
    def refuse(source, target):
        raise OSError(errno.EPERM, "Operation not permitted")

    (tmp_path / MARK).touch()
    monkeypatch.setattr(os, "link", refuse)
    proof = Race(FolderRegister(str(tmp_path))).run()
    assert proof.verdict == "unproven"
    assert "cannot create a hard link" in proof.trouble


@contextlib.contextmanager
def running_prover(url, path):
    """Yield the prover and its log, once it has logged the first result."""
    config, log = TieBreakerConfig("http", url, 20_000), []
    running = prover.Prover(register_of(config), config, path, lambda level, text: log.append(text), lambda test: None)
    thread = threading.Thread(target=running.run)
    thread.start()
    try:
        wait_for(lambda: any(text.startswith("the tie-breaker") for text in log), "a result is logged")
        yield running, log
    finally:
        running.stop()
        thread.join()


def test_a_server_that_is_down_at_first_is_proven_when_it_is_needed(server, tmp_path, monkeypatch):
    monkeypatch.setattr(prover, "FIRST_RETRY_S", 3600)
    server.status = 503
    with running_prover(server.url, tmp_path / "proof") as (running, log):
        assert "unproven and grants no quorum" in running.refusal()
        assert ["503" in text and "remedy" in text for text in log] == [True]
        server.status = 0
        assert running.refusal() == ""


def test_a_proof_outlasts_a_restart_during_an_outage_and_holds_for_one_server(server, tmp_path):
    path = tmp_path / "proof"
    with running_prover(server.url, path):
        assert proof_file.load(path) == Proof(server.url, "proven")
    server.status = 503
    with running_prover(server.url, path) as (running, log):
        assert running.refusal() == ""
        assert "503" in log[0]
    with running_prover(f"{server.url}2", path) as (running, _):
        assert "unproven" in running.refusal()


def test_an_unsafe_verdict_stays_until_an_operator_removes_it(server, tmp_path):
    path = tmp_path / "proof"
    proof_file.save(path, Proof(server.url, "proven"))
    server.racy = CONDITIONS
    with running_prover(server.url, path) as (running, _):
        assert "unsafe" in running.refusal()
    server.racy = ()
    with running_prover(server.url, path) as (running, log):
        assert "unsafe" in running.refusal()
        assert f"rm -f {path}" in log[0]
        path.unlink()
        wait_for(lambda: running.refusal() == "", "the server is proven")


def test_a_damaged_proof_is_replaced(server, tmp_path):
    path = tmp_path / "proof"
    path.write_text("{")
    with running_prover(server.url, path) as (_, log):
        assert "damaged" in log[0]
        assert proof_file.load(path).verdict == "proven"


def test_a_proof_counts_although_it_cannot_be_stored(server, tmp_path):
    (tmp_path / "file").touch()
    with running_prover(server.url, tmp_path / "file" / "proof") as (running, log):
        assert running.refusal() == ""
        assert any("cannot write" in text for text in log)
