# SPDX-License-Identifier: GPL-2.0-or-later
"""The drill compares a standby with the node where the service works. No resource has a preflight.

The pair runs a file system, an address, a packaged Python application and nginx with TLS. Its nodes differ as real
ones do, which gives no warning. Then the standby gets many faults at once, and each is named until its repair.
"""

import json

from tests.certificates import certificate_and_key
from tests.lab.hosts import wait_until
from tests.machines import page, services
from tests.machines.cluster import SYSTEMCTL, TIMEOUT_S, booted, image_for

CONFIGURATION = f"""
fencing:
  devices:
    power: {{agent: fence_apc, params: {json.dumps(services.DEVICE)}}}
resources:
  web:
    group:
      - data: {{agent: Filesystem, params: {{device: /var/shared, directory: /srv/data, fstype: none, options: bind}}}}
      - prepare: {{agent: "systemd:prepare"}}
      - shop: {{agent: "systemd:shop"}}
      - nginx: {{agent: "systemd:nginx"}}
      - vip: {{agent: IPaddr2, params: {{ip: {page.ADDRESS}, cidr_netmask: 24}}}}
      - wan: {{agent: IPaddr2, params: {{ip: 198.18.0.2, cidr_netmask: 29, nic: wan}}}}
      - uplink: {{agent: Route, params: {{destination: 198.19.0.0/16, gateway: 198.18.0.1, device: wan}}}}
  reports: {{agent: "systemd:reports"}}
  legacy: {{agent: "lsb:legacy"}}
  mail: {{agent: "systemd:mail@main"}}
  queue: {{agent: "systemd:queue", monitor: 3s}}
  nightly: {{agent: "systemd:nightly.timer"}}
  proxy: {{agent: "ocf:lab:proxy"}}
constraints:
  - location: {{resource: web, node: n1, score: 50}}
  - location: {{resource: reports, node: n1, score: 50}}
  - location: {{resource: legacy, node: n1, score: 50}}
  - location: {{resource: mail, node: n1, score: 50}}
  - location: {{resource: queue, node: n1, score: 50}}
  - location: {{resource: nightly, node: n1, score: 50}}
  - location: {{resource: proxy, node: n1, score: 50}}
"""
SERVER = """import socket, sys
memory = b"x" * 40_000_000
server = socket.create_server(("", int(sys.argv[1])))
while True:
    server.accept()[0].close()
    print("a client has connected", flush=True)
"""
AT_BOOT = "[Service]\nExecStart=true\n[Install]\nWantedBy=multi-user.target\n"
FILES = {
    "/root/shop/usr/lib/python3/dist-packages/shop.py": SERVER,
    "/etc/systemd/system/shop.service": "[Service]\nUser=shop\nEnvironmentFile=/etc/shop-generated\n"
    "ExecStart=/usr/bin/python3 -m shop 8000\n",
    "/etc/systemd/system/prepare.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\n"
    "ExecStart=sh -c 'echo A=1 >/etc/shop-generated'\n",
    "/etc/systemd/system/reports.service": "[Unit]\nRequiresMountsFor=/srv/reports\nRequires=helper.service\n"
    "[Service]\nWorkingDirectory=/opt/reports\nExecStartPre=/srv/reports/check\nExecStart=python3 reports.py 8001\n",
    "/etc/systemd/system/helper.service": "[Service]\nType=oneshot\nExecStart=true\n",
    "/etc/systemd/system/mail@.service": "[Unit]\nConditionPathExists=/etc/mail.rc\n[Service]\nExecStart=sleep 1d\n",
    "/etc/systemd/system/proxy.service": AT_BOOT,
    "/etc/systemd/system/queue.service": "[Unit]\nWants=queue@main.service\n[Service]\nType=oneshot\n"
    "RemainAfterExit=yes\nExecStart=true\n",
    "/etc/systemd/system/queue@.service": "[Unit]\nPartOf=queue.service\n[Service]\nExecStart=sleep 1d\n",
    "/etc/systemd/system/nightly.timer": "[Timer]\nOnCalendar=yearly\n",
    "/etc/systemd/system/nightly.service": "[Service]\nType=oneshot\nExecStart=/opt/nightly\n",
    "/opt/nightly": "#!/bin/sh\n",
    "/etc/mail.rc": "",
    "/opt/reports/reports.py": SERVER,
    "/var/reports/check": "#!/bin/sh\n",
    "/opt/legacy.py": SERVER,
    "/etc/init.d/legacy": """#!/bin/sh
case $1 in
start) start-stop-daemon -S -b -m -p /run/legacy.pid -x /usr/bin/python3 -- /opt/legacy.py 8002 ;;
stop) start-stop-daemon -K -o -R 10 --remove-pidfile -p /run/legacy.pid ;;
status) start-stop-daemon -T -p /run/legacy.pid ;;
esac
""",
    "/usr/lib/ocf/resource.d/lab/proxy": """#!/bin/sh
case $1 in
meta-data) echo '<resource-agent><parameters/></resource-agent>' ;;
start) start-stop-daemon -S -b -x /opt/proxy -- infinity || exit 1
    # start-stop-daemon returns before its child runs the program, and the first monitor would then fail.
    until start-stop-daemon -T -x /opt/proxy; do sleep 0.05; done ;;
stop) start-stop-daemon -K -o -R 10 -x /opt/proxy ;;
monitor) start-stop-daemon -T -x /opt/proxy || exit 7 ;;
esac
""",
    **{f"/usr/local/sbin/{program}": "#!/bin/sh\n" for program in ("modprobe", "fuser", "fsck")},
}
SITE = """# Written on {name}.
server {{
    listen 443 ssl;
    server_name shop {name} {address};
    ssl_certificate /etc/ssl/shop.pem;
    ssl_certificate_key /etc/ssl/shop.key;
    location / {{ proxy_pass http://127.0.0.1:8000; }}
}}
"""
PACKAGE = """mkdir -p shop/DEBIAN && printf 'Package: shop\\nVersion: {}\\nArchitecture: all\\nMaintainer: lab
Description: shop\\n' >shop/DEBIAN/control && dpkg-deb --build shop >/dev/null && dpkg --install shop.deb"""
SMALL_MEMORY = "sed -E 's/[0-9]+ kB/15000 kB/' /proc/meminfo >meminfo && mount --bind meminfo /proc/meminfo"
SITE_FILE = "/etc/nginx/conf.d/shop.conf"
FAULTS = {
    "account-differs:shop,n2": ("usermod --uid 901 shop", "usermod --uid 900 shop"),
    "package-differs:shop,n2": (PACKAGE.format("1.9-1"), PACKAGE.format("1.10-1")),
    "configuration-differs:nginx,n2": (f"sed -i s/8000/7000/ {SITE_FILE}", f"sed -i s/7000/8000/ {SITE_FILE}"),
    "certificate-expired:nginx,n2,+etc+ssl+shop.pem": tuple(f"cp {x}.pem /etc/ssl/shop.pem" for x in ("old", "valid")),
    "mounted-at-boot:data,n2": ("echo '/var/shared /srv/data/ none bind' >>/etc/fstab", "sed -i '$d' /etc/fstab"),
    "port-taken:shop,n2,8000+tcp": ("systemd-run --unit other python3 -m http.server 8000", "systemctl stop other"),
    "port-blocked:legacy,n2,8002+tcp": tuple(f"ip rule {x} ipproto tcp sport 8002 blackhole" for x in ("add", "del")),
    "file-missing:reports,n2,+opt+reports+reports.py": ("mv /opt/reports/reports.py .", "mv reports.py /opt/reports"),
    "unit-unusable:reports,n2": ("mv /etc/systemd/system/helper.service .", "mv helper.service /etc/systemd/system"),
    "configuration-differs:legacy,n2": ("echo 'print()' >>/opt/legacy.py", "sed -i '$d' /opt/legacy.py"),
    "validation-failed:wan,n2": ("ip link set wan down name ens4", "ip link set ens4 name wan up"),
    "link-interface-missing:n2,eht1": tuple(f"sed -i s/{x}/ /etc/ha.d/ha.cf" for x in ("eth1/eht1", "eht1/eth1")),
    "file-missing:mail,n2,+etc+mail.rc": ("mv /etc/mail.rc .", "mv mail.rc /etc"),
    "enabled-at-boot:proxy,type,n2": ("systemctl enable --no-reload proxy", "systemctl disable --no-reload proxy"),
    "program-missing:nightly,n2,+opt+nightly": ("mv /opt/nightly .", "mv nightly /opt"),
    "memory-too-small:shop,n2": (SMALL_MEMORY, "umount /proc/meminfo"),
}  # fmt: skip
"""The command that plants each fault on n2, and its repair."""
ALSO_POSSIBLE = {f"memory-too-small:{name},n2" for name in ("reports", "legacy", "nginx")}
"""nginx has a worker for each processor."""


def install(cluster):
    for machine in cluster.machines:
        page.install(machine)
        for path, text in FILES.items():
            machine.write(path, text, 0o755 if text.startswith("#!") else 0o644)
        machine.write(SITE_FILE, SITE.format(name=machine.name, address=machine.address))
        certificate, key = certificate_and_key(30 + machine.number)
        machine.write("/root/valid.pem", certificate)
        machine.write("/root/old.pem", certificate_and_key(-1)[0])
        machine.write("/etc/ssl/shop.key", key, 0o600)
    cluster.run_on_all(
        f"{PACKAGE.format('1.10-1')} && cp valid.pem /etc/ssl/shop.pem && useradd --system --uid 900 shop && "
        "mkdir /srv/data /srv/reports && install -d -o 900 /var/shared && ip link add wan up type veth && "
        "ip link set veth0 up && echo '/var/reports /srv/reports none bind,noauto' >>/etc/fstab && "
        "cp /usr/bin/sleep /opt/proxy && systemctl daemon-reload"
    )
    # Neither a copy that an administrator has left, nor another id that owns nothing of the service, is a fault.
    cluster.run("n1", f"cp {SITE_FILE} {SITE_FILE}.bak && cp /etc/nginx/nginx.conf /etc/nginx/nginx.conf-20260101")
    cluster.run("n2", f"{SYSTEMCTL} stop nginx && usermod --uid 333 www-data")


def drill(cluster):
    done = cluster["n2"].run("ha resource drill --output-as json", check=False, timeout=TIMEOUT_S)
    answer = json.loads(done.stdout)
    for each in answer["problems"]:
        print(f"{each['id']}\n  {each['text']}\n  {each['remedy']}")
    print({(each["resource"], each["node"]): each["unchecked"] for each in answer["results"] if each["unchecked"]})
    assert done.returncode == bool(answer["problems"]) and not answer["failed_nodes"], done
    return {each["id"]: each for each in answer["problems"]}


def warnings(cluster):
    return {each["id"] for each in cluster.status("n1")["problems"]}


def test_the_faults_of_a_standby_are_named_until_their_repair():
    with booted(image_for("heartbeat"), 2) as cluster:
        cluster.add_cable()
        cluster.create("heartbeat")
        install(cluster)
        cluster.start("heartbeat")
        cluster.await_nodes(cluster.nodes)
        cluster["n1"].write("/root/cluster.yaml", CONFIGURATION)
        cluster.run("n1", "ha apply cluster.yaml --yes && crm_resource --wait")
        assert drill(cluster) == {}
        # Like an adoption, a refresh leaves the cluster without the times of the starts.
        cluster.run("n1", "crm_resource --refresh --resource web && crm_resource --wait")

        cluster.run("n2", " && ".join((*(plant for plant, _ in FAULTS.values()), "systemctl daemon-reload")))
        cluster.run("n2", "until ss --listening --tcp --numeric | grep -q :8000; do sleep 0.1; done")
        found = drill(cluster)
        assert FAULTS.keys() <= found.keys() <= FAULTS.keys() | ALSO_POSSIBLE
        assert all("n2" in each["text"] and "n2" in each["remedy"] for each in found.values())
        assert "the id 901 on n2 and 900 on n1" in found["account-differs:shop,n2"]["text"]
        assert "the version 1.9-1, but n1 has 1.10-1" in found["package-differs:shop,n2"]["text"]
        assert found["configuration-differs:nginx,n2"]["text"].endswith(f"n1: {SITE_FILE} differs")
        assert "python3 (other.service)" in found["port-taken:shop,n2,8000+tcp"]["text"]
        wait_until(lambda: found.keys() <= warnings(cluster), TIMEOUT_S, 0.5, "the warnings")

        cluster.run("n1", "systemctl kill --signal KILL queue@main")
        failed = "its part queue@main.service has failed"
        wait_until(lambda: any(failed in each for each in cluster.problems("n1")), TIMEOUT_S, 0.5, "the part's warning")
        cluster.run("n1", "systemctl restart queue@main")

        cluster.run("n2", " && ".join((*(repair for _, repair in FAULTS.values()), "systemctl daemon-reload")))
        assert drill(cluster) == {}
        wait_until(lambda: not found.keys() & warnings(cluster), TIMEOUT_S, 0.5, "the end of the warnings")
        cluster.run("n2", "! ls /etc/shop-generated && ! mountpoint /srv/reports")

        # What the drill has passed does start there, and the former active node is a healthy standby.
        with cluster.disturbing("n1"):
            cluster.run("n1", "ha node standby n1")
        assert cluster.hosts_of("shop") == cluster.hosts_of("reports") == cluster.hosts_of("nginx") == ["n2"]
        assert drill(cluster) == {}
