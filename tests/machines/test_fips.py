# SPDX-License-Identifier: GPL-2.0-or-later
"""Clusters with nodes in FIPS mode: with OpenSSL's real FIPS provider, and with a stand-in for RHEL's hashlib."""

import contextlib
import shutil

import pytest

from tests.documents import REPOSITORY
from tests.lab.machines import images
from tests.machines.cases import LAYERS
from tests.machines.cluster import COROSYNC_CONF, INSTALL, booted, deliver_package, image_for, running

OPENSSL_CNF = """\
config_diagnostics = 1
openssl_conf = start
.include /etc/ssl/fipsmodule.cnf
[start]
providers = providers
alg_section = algorithms
[algorithms]
default_properties = fips=yes
[active]
activate = 1
[providers]
fips = fips_sect
base = active
"""
INSTALL_PROVIDER = "openssl fipsinstall -quiet -pedantic -module /usr/lib/*/ossl-modules/fips.so"
SSH_CONFIG = "Ciphers aes256-gcm@openssh.com\n"
"""Debian's ssh would choose ChaCha20, which OpenSSL refuses in FIPS mode."""
HTTPS_REQUEST = "curl -fsS --cacert /etc/ha.d/mgmtd/certificate.pem https://localhost:5560/metrics >/dev/null"


def activate_provider(machine, *, alone):
    """If the provider is not `alone`, the other algorithms are there for callers that ask for them, as on RHEL."""
    machine.run(f"{INSTALL_PROVIDER} -out /etc/ssl/fipsmodule.cnf")
    machine.path("/etc/ssl/openssl.cnf").write_text(OPENSSL_CNF + ("" if alone else "default = active\n"))
    assert machine.run("echo | openssl md5", check=False).returncode


def restrict_hashlib(machine):
    (packages,) = machine.path("/usr/lib/ha/lib").glob("python*/site-packages")
    shutil.copy(REPOSITORY / "tests/lab/rhel_hashlib.py", packages)
    (packages / "rhel_hashlib.pth").write_text("import rhel_hashlib\n")


def write_on_each_node(cluster, value):
    """A node that computed another checksum would reject the change, and later the whole CIB."""
    for name in cluster.nodes:
        cluster.run(name, f"crm_attribute --node {name} --name written --update {value}")
    cluster.settle()
    for text in cluster.run_on_all("cibadmin --query --scope nodes"):
        assert text.count(f'value="{value}"') == len(cluster.nodes)
    cluster.run_on_all("! grep -rE 'digest|checksum' /var/log/heartbeat")


@contextlib.contextmanager
def with_the_provider(layer):
    """Yield a pair that was created on n1, which has only the approved algorithms. n2 is set up like RHEL."""
    with booted(images.with_product(images.fips_provider()), count=2) as cluster:
        activate_provider(cluster["n1"], alone=True)
        activate_provider(cluster["n2"], alone=False)
        restrict_hashlib(cluster["n2"])
        cluster.create(layer)
        if layer == "corosync":
            cluster.run_on_all(f"sed -i '/^totem /a crypto_model: openssl' {COROSYNC_CONF}")
        cluster.start(layer)
        cluster.add_services()
        cluster.check_services()
        yield cluster


@pytest.mark.parametrize("layer", LAYERS)
def test_a_cluster_forms_and_fails_over_with_the_fips_provider(layer):
    with with_the_provider(layer) as cluster:
        for name in cluster.nodes:
            process = "-x corosync" if layer == "corosync" else "-f ^ha-heartbeat"
            libraries = cluster[name].run(f"cat /proc/$(pgrep {process})/maps").stdout
            assert "ossl-modules/fips.so" in libraries and "cryptography" not in libraries
        lost = cluster.group_node()
        with cluster.disturbing(lost):
            cluster.cut_power(lost)
        assert cluster.group_node() != lost
        write_on_each_node(cluster, "after-the-boot")


@pytest.mark.parametrize("layer", LAYERS)
def test_the_administration_works_with_the_fips_provider(layer):
    with with_the_provider(layer) as cluster:
        for machine in cluster.machines:
            machine.write("/root/.ssh/config", SSH_CONFIG)
        assert not any('"fips"' in text for text in cluster.run_on_all("ha config check --output-as json"))
        rotated = cluster.run("n1", "ha keys rotate")
        assert layer == "corosync" or "(aes-256-gcm) has replaced" in rotated
        cluster.run("n1", "ha cluster backup saved && ha report && ha rehearse >/dev/null")
        cluster.run_on_all(f"ha web certificate && ha web enable && {HTTPS_REQUEST}")
        cluster.check_services()


def test_a_node_of_the_last_release_moves_into_fips_mode_and_back():
    """It runs beside a node of that release. Debian 12's OpenSSL is too old for the checksum, as RHEL 9.4's is."""
    with running("heartbeat", image_for("heartbeat", images.LAST_RELEASE), count=2) as cluster:
        deliver_package(cluster["n1"])
        with cluster.disturbing("n1"):
            cluster.run("n1", f"systemctl stop heartbeat && {INSTALL}")
            restrict_hashlib(cluster["n1"])
            refusal = cluster.run("n1", "! systemctl start heartbeat && journalctl -u heartbeat")
            assert "FIPS mode does not permit the method chacha20-poly1305" in refusal
            assert "`ha keys add --method aes-256-gcm`" in refusal
            cluster.run("n1", "ha keys add --method aes-256-gcm && scp -p /etc/ha.d/authkeys n2:/etc/ha.d/")
            cluster.run_on_all("ha keys use 2")
            cluster.run_on_all("ha keys remove 1")
            cluster.run("n1", "systemctl start heartbeat")
        write_on_each_node(cluster, "upgraded")
        for name in cluster.nodes:  # Each loads its own files, and gets the CIB from the other release.
            with cluster.disturbing(name):
                cluster.cut_power(name)
            write_on_each_node(cluster, f"after-{name}")

        with cluster.disturbing("n1"):
            shutil.copy(images.package(images.LAST_RELEASE), cluster["n1"].path("/root/last.deb"))
            cluster.run("n1", "systemctl stop heartbeat && rm /usr/lib/ha/lib/*/site-packages/rhel_hashlib.*")
            cluster.run("n1", "apt-get install -y --allow-downgrades ./last.deb && systemctl start heartbeat")
        write_on_each_node(cluster, "back")
        cluster.check_services()
