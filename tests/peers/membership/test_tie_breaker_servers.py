# SPDX-License-Identifier: GPL-2.0-or-later
"""The registers against real servers: etcd with failover, TLS and a password; S3; Apache's WebDAV."""

from __future__ import annotations

import datetime
import ipaddress
import json
import signal

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ha.ccm.io.race import Race, claim_trouble
from ha.ccm.io.register import attempt
from ha.ccm.io.transport import SYSTEM_TLS, send
from ha.ccm.model.register import Contents, Outdated, Written
from tests.real.support import tie_breaker_servers as servers
from tests.real.support.tie_breaker_servers import protected, register
from tests.real.support.waiting import wait_for


def check_compare_and_swap(tested):
    assert tested.read() == Contents("", b"")
    assert [tested.write("", b"one"), tested.write("", b"two")] == [Written(), Outdated()]
    version = tested.read().version
    assert [tested.write(version, b"two"), tested.write(version, b"three")] == [Written(), Outdated()]
    assert tested.read().data == b"two"


def test_etcd_answers_while_its_majority_does(short_path):
    with servers.etcd(short_path, 3) as (urls, members):
        tested = register(f"etcd {','.join(urls)} 6 key=/ha/claim")
        check_compare_and_swap(tested)
        members[0].send_signal(signal.SIGSTOP)
        wait_for(lambda: isinstance(attempt(tested, tested.read), Contents), "another member answers", 60)
        members[1].kill()
        members[1].wait()
        reason = attempt(tested, tested.read).reason
        assert all(f"{url}: " in reason for url in urls)


def test_endpoints_of_different_etcd_clusters_are_unsafe(short_path):
    with servers.etcd(short_path / "a") as (one, _), servers.etcd(short_path / "b") as (other, _):
        assert Race(register(f"etcd {one[0]},{other[0]} key=k")).run().verdict == "unsafe"


def test_etcd_with_a_password_and_a_role_for_the_prefix(short_path):
    with servers.etcd(short_path, flags=["--bcrypt-cost=4"]) as ((url,), _):

        def administer(path, token="", **request):
            headers = {"Authorization": token} if token else {}
            body = json.dumps(request).encode()
            response = send("POST", f"{url}/v3/auth/{path}", headers, body, tls=SYSTEM_TLS, timeout_ms=20_000)
            assert response.status == 200, response
            return json.loads(response.body)

        for name in ("root", "ha"):
            administer("user/add", name=name, password=f"s3cret of {name}")
            administer("role/add", name=name)
            administer("user/grant", user=name, role=name)
        administer("role/grant", name="ha", perm={"permType": "READWRITE", "key": "aw==", "range_end": "bA=="})  # k*
        administer("enable")
        credentials = protected(short_path / "credentials", "user = ha\npassword = s3cret of ha\n")
        tested = register(f"etcd {url} 10 key=k credentials={credentials}")
        assert Race(tested).run().verdict == "proven"
        assert "user name is empty" in claim_trouble(register(f"etcd {url} 10 key=k"))
        assert "permission denied" in claim_trouble(register(f"etcd {url} 10 key=other credentials={credentials}"))

        root = administer("authenticate", name="root", password="s3cret of root")["token"]
        administer("user/changepw", root, name="ha", password="new s3cret")  # which revokes the token
        trouble = claim_trouble(tested)
        assert "invalid user ID or password" in trouble
        assert "s3cret" not in trouble
        credentials.write_text("user = ha\npassword = new s3cret\n")
        check_compare_and_swap(tested)


def self_signed(folder):
    """Return the files of a certificate for 127.0.0.1, which is its own CA, and of its key."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "test")])
    now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), 1, now - day, now + day)
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]), False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), True)
        .sign(key, hashes.SHA256())
    )
    pem = serialization.Encoding.PEM
    (folder / "cert.pem").write_bytes(certificate.public_bytes(pem))
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return folder / "cert.pem", protected(folder / "key.pem", private.decode())


def test_etcd_with_tls_and_client_certificates(short_path):
    cert, key = self_signed(short_path)
    flags = [f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={cert}", "--client-cert-auth"]
    options = f"ca={cert} cert={cert} cert_key={key}"
    with servers.etcd(short_path, flags=flags, options=options) as ((url,), _):
        tested = register(f"etcd {url} 10 key=k {options}")
        assert Race(tested).run().verdict == "proven"
        assert "certificate verify failed" in claim_trouble(register(f"etcd {url} 10 key=k"))
        assert claim_trouble(register(f"etcd {url} 10 key=k ca={cert}"))
        assert "absent" in claim_trouble(register(f"etcd {url} 10 key=k ca={short_path}/absent"))
        key.chmod(0o644)
        assert "chmod 600" in claim_trouble(tested)


def test_s3_checks_the_signature(short_path):
    with servers.seaweedfs(short_path / "s3") as directive:
        check_compare_and_swap(register(directive.replace("/claim", "/a%20b/c+d=e")))
        assert "NoSuchBucket" in claim_trouble(register(directive.replace("/cluster/", "/mistyped/")))
        credentials = short_path / "s3/credentials"
        credentials.write_text(credentials.read_text().replace("s3cret", "wrong"))
        assert claim_trouble(register(directive)).endswith("/claim is answered 403 SignatureDoesNotMatch")


@pytest.mark.parametrize("etag", ["MTime Size", "Digest"])
def test_apache_webdav_is_rejected_every_time(short_path, etag):
    short_path.chmod(0o755)
    with servers.apache_webdav(short_path / "apache", etag) as url:
        assert [Race(register(f"http {url}/claim 10")).run().verdict for _ in range(20)] == ["unsafe"] * 20
        mistyped = Race(register(f"http {url}/mistyped/claim 10")).run()
        assert mistyped.verdict == "unproven"
        assert "parent folder" in mistyped.trouble
