# SPDX-License-Identifier: GPL-2.0-or-later
"""Real servers for a tie-breaker, each on loopback only: etcd, SeaweedFS and Apache's WebDAV."""

from __future__ import annotations

import contextlib
import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

import pytest

from ha.ccm.io.choice import register_of
from ha.ccm.io.race import claim_trouble
from ha.ccm.io.register import attempt
from ha.ccm.io.s3 import KEY_ID, SECRET_KEY, signed_headers
from ha.ccm.io.transport import SYSTEM_TLS, send
from ha.ccm.model.register import Written
from ha.heartbeat.model.tie_breaker import parse

S3_KEYS = {KEY_ID: "TESTKEYID", SECRET_KEY: "s3cret/of+the#tests"}
APACHE_MODULES = Path("/usr/lib/apache2/modules")
START_TIMEOUT_S = 120


def register(directive):
    return register_of(parse(directive.split()))


def protected(path, text):
    path.touch(mode=0o600)
    path.write_text(text)
    return path


def tcp_ports(count):
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def installed(program, source):
    found = shutil.which(program, path=f"{os.environ['PATH']}:/usr/sbin")
    if found is None:
        pytest.skip(f"{program} is not installed ({source})")
    return found


@contextlib.contextmanager
def running(command, folder):
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "server.log").open("ab") as log:
        process = subprocess.Popen(command, cwd=folder, env={"HOME": str(folder)}, stdout=log, stderr=log,
                                   start_new_session=True)  # fmt: skip
    try:
        yield process
    finally:
        with contextlib.suppress(ProcessLookupError):  # the test may have killed it
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def wait_until_serving(trouble):
    """Wait until `trouble()` returns nothing."""
    deadline = time.monotonic() + START_TIMEOUT_S
    while found := trouble():
        assert time.monotonic() < deadline, found
        select.select([], [], [], 0.2)


@contextlib.contextmanager
def etcd(folder, count=1, *, flags=(), options=""):
    """Yield the client URLs and the processes of an etcd cluster. With `options` of the directive, it has TLS."""
    program = installed("etcd", "Debian: etcd-server")
    ports = tcp_ports(2 * count)
    urls = [f"{'https' if options else 'http'}://127.0.0.1:{port}" for port in ports[:count]]
    peers = [f"http://127.0.0.1:{port}" for port in ports[count:]]
    cluster = ",".join(f"e{n}={peer}" for n, peer in enumerate(peers))
    with contextlib.ExitStack() as stack:
        processes = []
        for n, (url, peer) in enumerate(zip(urls, peers, strict=True)):
            command = [
                program, f"--name=e{n}", "--data-dir=data", f"--initial-cluster={cluster}",
                f"--listen-client-urls={url}", f"--advertise-client-urls={url}",
                f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", *flags,
            ]  # fmt: skip
            processes.append(stack.enter_context(running(command, folder / f"e{n}")))
        for url in urls:
            wait_until_serving(lambda url=url: claim_trouble(register(f"etcd {url} key=ready {options}")))
        yield urls, processes


@contextlib.contextmanager
def seaweedfs(folder):
    """Yield the words of a directive for an object in a new bucket."""
    program = installed("weed", "conda-forge: seaweedfs, 4.18 or newer")
    said = subprocess.run([program, "version"], capture_output=True, text=True, check=True).stdout
    version = re.search(r"(\d+)\.(\d+)", said)
    if (int(version[1]), int(version[2])) < (4, 18):
        pytest.skip(f"SeaweedFS {version[0]} has no atomic conditional writes: 4.18 or newer is needed")
    folder.mkdir(parents=True)
    keys = {"accessKey": S3_KEYS[KEY_ID], "secretKey": S3_KEYS[SECRET_KEY]}
    identity = {"name": "ha", "credentials": [keys], "actions": ["Admin", "Read", "Write", "List"]}
    (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
    names = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]
    ports = dict(zip(names, tcp_ports(len(names)), strict=True))
    command = [
        program, "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3.ip.bind=127.0.0.1",
        "-metricsIp=127.0.0.1", "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=16",
        "-volume.max=32", "-volume.minFreeSpace=0", "-filer", "-s3", "-s3.config=s3.json", "-s3.port.iceberg=0",
        f"-filer.localSocket={folder}/filer.sock", f"-s3.localSocket={folder}/s3.sock",
        *(f"-{name}={port}" for name, port in ports.items()),
    ]  # fmt: skip
    bucket = f"http://127.0.0.1:{ports['s3.port']}/cluster"
    credentials = protected(folder / "credentials", "".join(f"{name} = {key}\n" for name, key in S3_KEYS.items()))
    first = register(f"s3 {bucket}/ready 30 credentials={credentials}")

    def create_bucket_and_write():
        headers = signed_headers("PUT", bucket, {}, b"", keys=S3_KEYS, region="us-east-1", now_s=time.time())
        send("PUT", bucket, headers, b"", tls=SYSTEM_TLS, timeout_ms=20_000)
        for _ in range(3):  # the first writes wait for volumes to be allocated
            first.remove()
            if (outcome := first.write("", b"ready")) != Written():
                return outcome
        return None

    with running(command, folder):
        wait_until_serving(lambda: attempt(first, create_bucket_and_write))
        yield f"s3 {bucket}/claim 5 credentials={credentials}"


@contextlib.contextmanager
def apache_webdav(folder, etag="MTime Size"):
    """Yield the URL of a WebDAV folder. `folder` must be reachable for the user nobody if the test runs as root."""
    program = installed("apache2", "Debian: apache2-bin")
    (port,) = tcp_ports(1)
    for writable in (folder / "dav", folder / "locks"):
        writable.mkdir(parents=True)
        writable.chmod(0o777)
    modules = ("mpm_event", "authz_core", "dav", "dav_fs")
    lines = [
        *(f"LoadModule {name}_module {APACHE_MODULES}/mod_{name}.so" for name in modules),
        f"ServerRoot {folder}", "ServerName 127.0.0.1", f"Listen 127.0.0.1:{port}", "PidFile pid", "ErrorLog errors",
        "User #65534", "Group #65534", f"DocumentRoot {folder}/dav", f"DavLockDB {folder}/locks/db",
        f"<Directory {folder}/dav>", "Dav On", f"FileETag {etag}", "</Directory>",
    ]  # fmt: skip
    (folder / "httpd.conf").write_text("\n".join(lines) + "\n")
    with running([program, "-f", str(folder / "httpd.conf"), "-DFOREGROUND"], folder):
        wait_until_serving(lambda: claim_trouble(register(f"http http://127.0.0.1:{port}/ready")))
        yield f"http://127.0.0.1:{port}"
