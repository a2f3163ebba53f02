# SPDX-License-Identifier: GPL-2.0-or-later
"""FIPS mode changes where the algorithms come from and which keys are accepted, and nothing that is stored or sent."""

import _hashlib
import hashlib
import random
import shutil
import ssl
import subprocess
import sys

import pytest
from click.testing import CliRunner
from cryptography import x509
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from ha.admin.setup.keys import default_method
from ha.ccm.io.s3 import s3_register
from ha.ccm.io.transport import Tls
from ha.cib.model.document import Document
from ha.cli.ha.root_group import main
from ha.client.check.examination import current_findings
from ha.client.check.fips_mode import fips_findings
from ha.client.exit_codes import Exit
from ha.heartbeat.io.config import load_authkeys, load_usable_keys
from ha.heartbeat.model.authkeys import AuthKeys, AuthKeysError, Key
from ha.heartbeat.model.wire import sealed
from ha.heartbeat.model.wire.fields import BadSignature, Fields
from ha.lib import proc
from ha.lib.crypto import blake2b, checksum, libcrypto
from ha.mgmtd.security.certificates import create_certificate
from ha.mgmtd.settings import Settings
from ha.root import Root
from ha.shell import pair_file
from tests.documents import REPOSITORY

SECRET = "5a" * 32
EMPTY_CIB_OF_EVERY_RELEASE = "993089d6099bbf706b6e512983a2932b"
LIKE_RHEL = """
import sys, tests.lab.rhel_hashlib
import ha.cib.daemon, ha.heartbeat.daemon
from ha.cib.model.document import Document
from ha.shell import pair_file
stored = sys.stdin.buffer.read()
print(Document.empty().snapshot().digest, pair_file.read(stored), pair_file.read(stored.replace(b"new", b"now")))
print("cryptography" in sys.modules)
"""


@pytest.fixture
def fips_mode(monkeypatch):
    monkeypatch.setattr(_hashlib, "get_fips_mode", lambda: 1)


@pytest.fixture
def root(short_path):
    root = Root.choose(short_path)
    root.config_dir.mkdir(parents=True)
    (root.config_dir / "nodeinfo").write_text("n1")
    return root


def keys(root, verb, *words):
    return CliRunner().invoke(main, ["keys", verb, "--root", root.prefix, *words])


def write_keys(root, *lines):
    root.authkeys.write_text("\n".join(("auth 1", *lines, "")))
    root.authkeys.chmod(0o600)


def fips_errors(root):
    return [each for each in current_findings(root, None) if each.code == "fips"]


@pytest.mark.parametrize("implementation", [blake2b.Blake2b, libcrypto.Blake2b])
def test_each_substitute_computes_the_checksum_of_hashlib(implementation):
    if implementation is libcrypto.Blake2b and ssl.OPENSSL_VERSION_INFO < (3, 2):
        with pytest.raises(libcrypto.LibcryptoError):
            implementation(digest_size=checksum.SIZE)
        return
    data = memoryview(random.Random(1).randbytes(700))
    for length in (0, 1, 127, 128, 129, 256, 257, 700):
        for split in (0, length // 2, min(length, 128), length):
            first = implementation(bytes(data[:split]), digest_size=checksum.SIZE)
            whole = first.copy()
            first.digest()
            whole.update(data[split:length])
            assert whole.digest() == hashlib.blake2b(data[:length], digest_size=16).digest()
            assert first.digest() == hashlib.blake2b(data[:split], digest_size=16).digest()


def test_with_rhels_hashlib_the_workers_load_and_stored_files_open_unless_they_are_damaged(tmp_path):
    file = pair_file.PairFile(tmp_path / "view.pair")
    file.write(b"old")
    file.write(b"new")
    stored = (tmp_path / "view.pair").read_bytes()
    output = subprocess.check_output([sys.executable, "-c", LIKE_RHEL], input=stored, cwd=REPOSITORY).decode()
    assert output == f"{EMPTY_CIB_OF_EVERY_RELEASE} (2, b'new') (1, b'old')\nFalse\n"
    assert Document.empty().snapshot().digest == EMPTY_CIB_OF_EVERY_RELEASE


@pytest.mark.parametrize("length", [0, 1, 16, 1400, 65_000])
def test_the_systems_cipher_agrees_with_the_bundled_one_and_rejects_every_change(length):
    key, nonce, plain = bytes(range(32)), bytes(range(12)), random.Random(length).randbytes(length)
    cipher, data = libcrypto.AesGcm(key), AESGCM(key).encrypt(nonce, plain, b"header")
    flipped = [bytes([data[0] ^ 1]) + data[1:], data[:-1] + bytes([data[-1] ^ 1]), data[:-1], b""]
    for changed in [(bytes(12), data, b"header"), (nonce, data, None), *((nonce, f, b"header") for f in flipped)]:
        with pytest.raises(libcrypto.InvalidTag):
            cipher.decrypt(*changed)
        assert cipher.decrypt(nonce, data, b"header") == plain
        assert cipher.encrypt(nonce, plain, b"header") == data


def test_nodes_in_different_modes_read_each_others_packets(monkeypatch):
    key, fields = Key(1, "aes-256-gcm", bytes(32)), Fields((("src", "n1"), ("hg", "7")))

    def enter(mode):
        monkeypatch.setattr(_hashlib, "get_fips_mode", lambda: mode)
        sealed._cipher.cache_clear()

    for sender, receiver in ((0, 1), (1, 0)):
        enter(sender)
        packet = sealed.seal(fields, key, sealed.Nonces(bytes(16)))
        enter(receiver)
        assert sealed.unseal(packet, AuthKeys(1, (key,))) == fields
        with pytest.raises(BadSignature):
            sealed.unseal(packet[:-1] + bytes([packet[-1] ^ 1]), AuthKeys(1, (key,)))


@pytest.mark.parametrize("key", [f"chacha20-poly1305 {SECRET}", f"md5 {SECRET}", "crc", "hmac-sha256 thirteen-byte"])
def test_an_unapproved_key_is_refused_and_the_remedies_replace_it(root, fips_mode, key):
    write_keys(root, f"1 {key}")
    with pytest.raises(AuthKeysError, match="key 1: FIPS mode does not permit"):
        load_usable_keys(root)
    (refusal,) = fips_errors(root)
    assert "`ha keys add --method aes-256-gcm`" in refusal.remedy
    assert "ha keys use 2" in keys(root, "add", "--method", "aes-256-gcm").output
    assert keys(root, "use", "2").exit_code == 0
    assert [each.remedy for each in fips_errors(root)] == ["run on all nodes: ha keys remove 1"]
    assert keys(root, "use", "1").exit_code == Exit.CONFIGURATION
    assert keys(root, "remove", "1").exit_code == 0
    assert load_usable_keys(root).keys.signing == 2 and not fips_errors(root)


def test_the_other_keys_are_accepted(root, fips_mode):
    write_keys(root, f"1 aes-256-gcm {SECRET}", "2 hmac-sha256 fourteen-bytes", "3 sha1 fourteen-bytes")
    assert len(load_usable_keys(root).keys.keys) == 3


def test_only_approved_keys_are_made(root, fips_mode):
    assert keys(root, "generate", "--method", "chacha20-poly1305").exit_code == Exit.CONFIGURATION
    assert keys(root, "generate").exit_code == 0
    assert keys(root, "add", "--method", "chacha20-poly1305").exit_code == Exit.CONFIGURATION
    assert [key.method for key in load_authkeys(root).keys] == ["aes-256-gcm"]


def test_a_node_outside_fips_mode_adds_a_key_that_the_others_can_use(root):
    write_keys(root, f"1 aes-256-gcm {SECRET}")
    assert "key 2 (aes-256-gcm) is added" in keys(root, "add").output


def test_a_short_secret_for_s3_is_a_failed_request_and_no_crash(tmp_path, fips_mode):
    credentials = tmp_path / "credentials"
    credentials.write_text("aws_access_key_id = me\naws_secret_access_key = nine-char\n")
    credentials.chmod(0o600)
    register = s3_register("http://127.0.0.1:1/bucket/key", 100, Tls(), region="here", credentials=str(credentials))
    with pytest.raises(OSError, match="at least 10 characters"):
        register.read()


def test_the_check_warns_of_a_library_that_is_not_validated_and_of_a_slow_checksum(root, monkeypatch):
    flag = root.path("/fips_enabled")
    monkeypatch.setattr(proc, "FIPS_FLAG", str(flag))
    for kernel, openssl, is_slow, expected in [
        ("0", 0, False, []), ("1", 0, False, ["fips:n1,library"]), ("1", 1, False, []),
        ("1", 1, True, ["fips:n1,checksum"]),
    ]:  # fmt: skip
        flag.write_text(f"{kernel}\n")
        monkeypatch.setattr(_hashlib, "get_fips_mode", lambda mode=openssl: mode)
        monkeypatch.setattr(checksum, "IS_SLOW", is_slow)
        assert [each.id for each in fips_findings(root)] == expected
        assert (default_method() == "aes-256-gcm") == (kernel == "1")


@pytest.mark.skipif(not shutil.which("openssl"), reason="openssl is not installed")
def test_the_systems_openssl_makes_the_same_kind_of_certificate(root, monkeypatch):
    def created():
        new = create_certificate(root, Settings(), ["Cluster.example.org", "fe80::1%eth0"], force=True)
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(*new.files)
        return x509.load_pem_x509_certificate(new.files.certificate.read_bytes())

    def traits(certificate):
        extensions = [
            (each.oid, each.critical, "Identifier" in repr(each) or each.value) for each in certificate.extensions
        ]
        return certificate.subject, certificate.signature_algorithm_oid, certificate.public_key().curve.name, extensions

    usual = created()
    monkeypatch.setattr(_hashlib, "get_fips_mode", lambda: 1)
    monkeypatch.delattr(x509, "CertificateBuilder")
    assert traits(created()) == traits(usual)
