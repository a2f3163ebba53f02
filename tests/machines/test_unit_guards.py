# SPDX-License-Identifier: GPL-2.0-or-later
"""Only the cluster starts a unit, and what the unit starts belongs to it."""

import json
import time

import pytest

from tests.documents import REPOSITORY, blocks
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.machines import services
from tests.machines.cluster import INSTALL, booted, deliver_package, image_for

SLEEPS = "[Service]\nExecStart=sleep infinity\n"
AT_BOOT = "[Install]\nWantedBy=multi-user.target\n"
GUARDS = "/etc/systemd/heartbeat-guards"
JOB_PAGE = REPOSITORY / "docs/howto/scheduled-job.md"


def form(cluster, files=None):
    """Install the files, which are units unless their name is a path, and form a cluster with a fence device."""
    for machine in cluster.machines:
        for name, text in (files or {}).items():
            path = name if name.startswith("/") else f"/etc/systemd/system/{name}"
            machine.write(path, text, 0o755 if text.startswith("#!") else 0o644)
    cluster.create("heartbeat")
    cluster.start("heartbeat")
    cluster.await_nodes(cluster.nodes)
    outlets = ";".join(f"{name}:{name[1:]}" for name in cluster.nodes)
    device = " ".join(f"'{key}={value}'" for key, value in (services.DEVICE | {"pcmk_host_map": outlets}).items())
    cluster.run("n1", f"ha fencing add power fence_apc {device}")


def apply(cluster, text):
    cluster["n1"].write("/root/case.yaml", text)
    return cluster.run("n1", "ha apply --merge --yes case.yaml")


def state(cluster, node, unit):
    return cluster[node].run(["systemctl", "is-active", unit], check=False).stdout.strip()


def starts(cluster, node, unit):
    """Return True if a start by hand has an effect."""
    cluster[node].run(["systemctl", "start", unit], check=False)
    return state(cluster, node, unit) == "active"


def await_true(condition, what, timeout_s=30):
    wait_until(condition, timeout_s, every=0.3, what=what)


def warnings(cluster):
    status = json.loads(cluster["n1"].run("ha status --output-as json", check=False).stdout)
    return [each["text"] for each in status["problems"]]


def reboot(cluster, node):
    cluster[node].reboot()
    cluster.settle()


def has_started(cluster, node, unit):
    """Return True if the unit has been active on the node since its boot."""
    return "Started " in cluster[node].run(f"journalctl --boot --quiet --output cat --unit {unit} _PID=1").stdout


@pytest.mark.gate
def test_a_unit_from_its_guard_to_the_removal_of_the_cluster():
    files = {
        "app.service": SLEEPS + "[Unit]\nWants=worker.service pool@1.service\n" + AT_BOOT + "Alias=alias.service\n",
        "worker.service": "[Unit]\nPartOf=app.service\n" + SLEEPS + "ExecStop=sleep 1\n" + services.RECORDING,
        "pool@.service": "[Unit]\nPartOf=app.service\n" + SLEEPS,
        "extra.socket": "[Unit]\nPartOf=app.service\n[Socket]\nListenStream=7777\nService=app.service\n" + AT_BOOT,
        "rare.service": "[Unit]\nPartOf=app.service\n" + SLEEPS,
        "client.service": "[Unit]\nRequires=app.service\nAfter=app.service\n" + SLEEPS,
        "eager.service": "[Unit]\nWants=app.service\n" + SLEEPS + AT_BOOT,
        "agent.service": SLEEPS + AT_BOOT,
    }
    with booted(image_for("heartbeat"), 2) as cluster, cluster.disturbing("n1", "n2", without=cluster.nodes):
        form(cluster, files)
        cluster.run_on_all("systemctl enable app eager agent && systemctl enable --now extra.socket")
        cluster.run("n1", "systemctl start app")
        apply(cluster, 'resources: {shop: {agent: "systemd:alias"}, agent: {agent: "systemd:agent", clone: true}}')
        assert cluster.hosts_of("app") == ["n1"], "a running copy is found, and stays"

        assert not [unit for unit in ("app", "worker", "pool@2", "rare", "client") if starts(cluster, "n2", unit)]
        cluster.run("n2", "systemctl start app")  # a package's script must not fail
        assert "only the Heartbeat cluster lab starts it" in cluster.run("n2", "journalctl --unit app")
        assert "ha node unguard shop" in cluster.run("n2", "journalctl --unit worker")
        cluster.run("n1", "systemctl restart app && systemctl is-active app worker && systemctl start client")
        assert starts(cluster, "n1", "pool@2") and starts(cluster, "n1", "rare")
        for links in cluster.run_on_all("ls /etc/systemd/system/multi-user.target.wants"):
            assert "app.service" not in links and "agent.service" in links
        assert warnings(cluster) == []

        cluster.run("n1", "ha resource move shop n2")  # the witness sees whether the workers overlap
        assert cluster.hosts_of("worker") == ["n2"] and not cluster.hosts_of("pool@2")
        assert cluster.hosts_of("extra.socket") == ["n2"], "a part that was enabled starts with its unit"
        assert not starts(cluster, "n1", "app")
        reboot(cluster, "n1")
        assert state(cluster, "n1", "eager") == "active" and not has_started(cluster, "n1", "app")

        cluster.run("n1", "ha option set maintenance-mode true")
        cluster.run("n2", "systemctl stop app && systemctl start app && systemctl is-active app")
        reboot(cluster, "n2")
        assert starts(cluster, "n2", "app") and not starts(cluster, "n1", "app")
        cluster.run("n1", "ha constraint location shop n1 10 && ha option unset maintenance-mode")
        cluster.settle()
        assert len(cluster.hosts_of("app")) == 1, "the start by hand is found before the cluster starts another"

        cluster.run("n1", "ha cluster stop --all")
        assert not starts(cluster, "n2", "app")
        cluster.run("n2", "ha node unguard shop")
        assert starts(cluster, "n2", "app") and state(cluster, "n2", "worker") == "active"
        cluster.run("n2", "systemctl stop app worker")
        cluster.run("n1", "ha cluster destroy --all --yes")
        for node in cluster.nodes:
            assert starts(cluster, node, "app") and not cluster[node].path(GUARDS).exists()
            cluster.run(node, "systemctl stop app worker && ! ls /etc/systemd/system/*.wants/app.service")


def test_the_guard_goes_with_the_resource_and_spares_a_node_that_is_banned_for_good():
    files = {
        "app.service": SLEEPS + AT_BOOT,
        "front.service": "[Unit]\nRequires=app.service\nAfter=app.service\n" + SLEEPS,
    }
    with booted(image_for("heartbeat"), 3) as cluster, cluster.disturbing(*cluster.nodes):
        form(cluster, files)
        cluster.run("n3", "systemctl enable --now app")
        ban = "{location: {resource: both, node: n3, score: -INFINITY, resource-discovery: never}}"
        members = '[front: {agent: "systemd:front"}, app: {agent: "systemd:app"}]'
        apply(cluster, f"resources: {{both: {{group: {members}}}}}\nconstraints: [{ban}]")
        (first,) = cluster.hosts_of("front")
        (other,) = {"n1", "n2"} - {first}
        cluster.run("n3", "systemctl restart app && systemctl is-active app && systemctl is-enabled app")

        cluster.run("n1", f"ha resource ban both {first} --no-wait")  # front requires a unit that starts later
        cluster.settle()
        assert cluster.hosts_of("app") == [other, "n3"] and not starts(cluster, first, "app")

        cluster.run(first, "ha node unguard app")
        await_true(
            lambda: any("ha node unguard" in each for each in warnings(cluster)), "the status shows the lift", 60
        )
        cluster.run("n1", f"crm_resource --refresh --node {first}")
        await_true(lambda: not any("ha node unguard" in each for each in warnings(cluster)), "the lift has ended", 60)

        cluster.run("n1", "ha resource delete both")
        for node in ("n1", "n2"):
            await_true(lambda node=node: starts(cluster, node, "app"), f"app starts by hand on {node}")


def test_what_has_run_before_its_guard_is_found_and_connections_end_with_their_socket():
    files = {"app.service": SLEEPS, "echo.socket": "[Socket]\nListenStream=7777\nAccept=yes\n", "echo@.service": SLEEPS}
    files["app.socket"] = "[Socket]\nListenStream=7778\n[Install]\nWantedBy=sockets.target\n"
    with booted(image_for("heartbeat"), 2) as cluster, cluster.disturbing(*cluster.nodes):
        form(cluster, files)
        apply(
            cluster,
            """
            resources: {app: {agent: "systemd:app"}, echo: {agent: "systemd:echo.socket"}}
            constraints:
              - location: {resource: app, node: n2, score: -INFINITY}
              - location: {resource: echo, node: n1, score: 9}
            """,
        )
        assert starts(cluster, "n2", "app")
        cluster.run("n1", "ha constraint delete location-app-n2 --no-wait")
        await_true(lambda: len(cluster.hosts_of("app")) == 1, "one copy of app runs")
        cluster.settle()

        (standby,) = set(cluster.nodes) - set(cluster.hosts_of("app"))
        cluster[standby].write("/etc/systemd/system/late.service", "[Unit]\nPartOf=app.service\n" + SLEEPS)
        cluster.run(standby, "systemctl daemon-reload && systemctl start late")
        await_true(lambda: state(cluster, standby, "late") == "inactive", "the new part is stopped")

        cluster.run(
            "n1", "bash -c ': </dev/tcp/127.0.0.1/7777' && systemctl daemon-reload && systemctl is-active 'echo@*'"
        )
        cluster.run("n1", "ha resource move echo n2; ! systemctl is-active 'echo@*'")

        cluster.run(standby, "systemctl enable --now app.socket")  # it is no resource
        cluster.run(standby, "bash -c ': </dev/tcp/127.0.0.1/7778'")
        await_true(lambda: state(cluster, standby, "app.socket") == "inactive", "the socket triggers no more starts")
        cluster.run(
            standby, f"ha resource cleanup app && ha resource move app {standby} && systemctl is-active app.socket"
        )


def test_a_skipped_start_mounts_nothing_and_a_target_is_guarded():
    files = {
        "srv-data.mount": "[Mount]\nWhat=tmpfs\nWhere=/srv/data\nType=tmpfs\n",
        "app.service": "[Unit]\nRequiresMountsFor=/srv/data\nPartOf=stack.target\n" + SLEEPS + services.RECORDING,
        "stack.target": "[Unit]\nWants=app.service\n" + AT_BOOT,
        "eager.service": "[Unit]\nWants=app.service\n" + SLEEPS + AT_BOOT,
    }
    with booted(image_for("heartbeat"), 2) as cluster:
        form(cluster, files)
        cluster.run_on_all("systemctl enable eager stack.target")
        members = '[data: {agent: "systemd:srv-data.mount"}, stack: {agent: "systemd:stack.target"}]'
        apply(cluster, f"resources: {{all: {{group: {members}, meta: {{resource-stickiness: 100}}}}}}")
        (active,) = cluster.hosts_of("app")
        (standby,) = set(cluster.nodes) - {active}
        assert not starts(cluster, standby, "app") and not starts(cluster, standby, "stack.target")
        with cluster.disturbing(standby):
            reboot(cluster, standby)
        assert state(cluster, standby, "eager") == "active"
        assert "Mounted " not in cluster.run(standby, "journalctl --quiet --unit srv-data.mount")
        with cluster.disturbing(*cluster.nodes):
            cluster.run("n1", f"ha resource move all {standby}")
        assert cluster.hosts_of("app") == cluster.hosts_of("srv-data.mount") == [standby]


def test_the_scheduled_job_of_the_manual():
    files = {block.file: block.text for block in blocks(JOB_PAGE) if block.file}
    files["invoices.service"] += "\n[Unit]\nRefuseManualStop=yes\n"
    files["invoices.timer"] = files["invoices.timer"].replace("02:00", "*:*:0/20\nAccuracySec=1s\nPersistent=true")
    files["/usr/local/bin/invoices"] = (
        "#!/bin/sh\ndate +%S >>/run/runs\n[ ! -e /run/long ] || sleep 600\n[ ! -e /run/bad ]\n"
    )
    with booted(image_for("heartbeat"), 2) as cluster, cluster.disturbing("n1", "n2"):
        form(cluster, files)
        (block,) = (each for each in blocks(JOB_PAGE) if each.target)
        cluster.run("n1", block.session[0][0] + " --op monitor.interval=2s")
        (first,) = cluster.hosts_of("invoices.timer")
        (other,) = set(cluster.nodes) - {first}

        cluster.run(first, "touch /run/long")
        await_true(lambda: state(cluster, first, "invoices") == "activating", "the job runs")
        cluster.run("n1", f"ha resource move invoices {other}")
        cluster.run(first, "! pgrep -fx 'sleep 600' && rm /run/long /run/runs && systemctl start invoices")

        cluster.run(other, "touch /run/bad")
        failed = "the last run of invoices.service has failed"
        await_true(lambda: any(failed in each for each in warnings(cluster)), "the status warns", 60)
        await_true(lambda: 2 <= time.time() % 20 <= 5, "the next run is far")
        cluster.run("n1", f"ha resource move invoices {first}")
        await_true(lambda: time.time() % 20 >= 13, "a run that is made up for has begun")
        assert not cluster[first].path("/run/runs").exists(), "a run of the other node is repeated"
        assert warnings(cluster) == []


def test_a_start_that_crashes_makes_way_for_the_third_node_at_once():
    files = {
        "/opt/run": "#!/bin/sh\nexec python3 -m http.server 8080\n",
        "app.service": "[Service]\nExecStart=/opt/run\n" + services.RECORDING,
        "/etc/init.d/old": '#!/bin/sh\n[ "$1" != start ] || setsid -f sleep 777\n',
    }
    with booted(image_for("heartbeat"), 3) as cluster, cluster.disturbing(*cluster.nodes):
        form(cluster, files)
        cluster.run_on_all("ln -s ../init.d/old /etc/rc2.d/S01old")
        apply(
            cluster,
            """
            resources:
              app: {agent: "systemd:app", check: {http: "http://127.0.0.1:8080/"}}
              old: {agent: "systemd:old", monitor: 2s}
            constraints:
              - location: {resource: app, node: n1, score: 50}
              - location: {resource: app, node: n2, score: 20}
            """,
        )
        cluster["n2"].write(
            "/opt/run", "#!/bin/sh\nseq 9\nsleep 2\necho 'no login for password=hunter2' >&2\nexit 3\n", 0o755
        )
        cluster.run("n1", "ha resource ban app n1 --force || :")
        cluster.settle()
        times = {(each.host, each.action): each.at for each in cluster.machines.events()}
        print(f"from the crash to the start on n3: {times['n3', 'start'] - times['n2', 'stop']:.2f} s")
        reasons = " ".join(warnings(cluster))
        assert "exited with status 3" in reasons and "no login for password=" in reasons and "hunter2" not in reasons

        (node,) = cluster.hosts_of("old")
        cluster.run_on_all("ls /etc/rc2.d/K01old")
        daemon = cluster.run(node, "pgrep -fx 'sleep 777'")
        cluster.run(node, f"kill {daemon}")
        await_true(
            lambda: cluster[node].run("pgrep -fx 'sleep 777'", check=False).stdout not in ("", daemon),
            "the daemon of the init script is restarted",
        )


def test_debians_packages_through_the_life_of_a_cluster():
    packages = "nginx nginx-common logrotate uuid-runtime postgresql-common"
    image = images.with_packages(images.debian(), "uuid-runtime", "logrotate", "postgresql")
    download = f"apt-get update && mkdir /srv/again && cd /srv/again && apt-get download {packages} && {images.CLEAN}"
    image = image.extended(f"again{image.debian}", download)
    server = f"postgresql@{ {'12': 15, '13': 17}[image.debian] }-main"
    units = {"web": "nginx", "job": "logrotate.timer", "ids": "uuidd.socket", "database": "postgresql"}
    running = (*units.values(), server)

    def check(node):
        cluster.settle()
        assert {unit: cluster.hosts_of(unit) for unit in running} == {unit: [node] for unit in running}

    with booted(images.with_product(image), 2) as cluster, cluster.disturbing("n1", "n2", without=cluster.nodes):
        form(cluster)
        members = ", ".join(f'{name}: {{agent: "systemd:{unit}"}}' for name, unit in units.items())
        apply(cluster, f"resources: {{all: {{group: [{members}], meta: {{resource-stickiness: 100}}}}}}")
        (first,) = cluster.hosts_of("nginx")
        (other,) = set(cluster.nodes) - {first}
        check(first)
        cluster.run(first, "uuidd --time && systemctl is-active uuidd.service")
        cluster.run("n1", f"ha resource move all {other}")
        check(other)
        assert state(cluster, first, "uuidd.service") == "inactive"

        reboot(cluster, first)
        cluster.run_on_all("apt-get install --reinstall --yes /srv/again/*.deb", timeout_s=300)
        check(other)
        cluster.run("n1", "ha option set maintenance-mode true")
        cluster.run(other, f"systemctl stop {' '.join(running)}")
        cluster.run_on_all(f"systemctl start {' '.join(units.values())}")
        cluster.run("n1", "ha option unset maintenance-mode")
        check(other)
        assert not [unit for unit in (*running, "uuidd.service", "logrotate") if has_started(cluster, first, unit)]

        cluster.run("n1", "ha cluster destroy --all --yes")
        cluster.run_on_all(f"systemctl start {' '.join(units.values())} && systemctl is-active {' '.join(running)}")


def test_an_upgrade_adds_the_guards_and_the_way_back_removes_them():
    with booted(image_for("heartbeat", images.LAST_RELEASE), 2) as cluster:
        form(cluster, {"app.service": SLEEPS + services.RECORDING})
        apply(
            cluster,
            'resources: {app: {agent: "systemd:app"}}\nconstraints: [location: {resource: app, node: n1, score: 9}]',
        )
        for node in cluster.nodes:
            assert not cluster["n1"].path(GUARDS).exists()
            deliver_package(cluster[node])
            cluster.run(node, f"{INSTALL} && systemctl reload heartbeat")
            cluster.settle()
        await_true(lambda: "-guard.conf" in cluster["n2"].run("systemctl cat app").stdout, "n2 has its guard")
        assert not starts(cluster, "n2", "app")

        with cluster.disturbing("n1", "n2"):
            cluster.run("n1", "systemctl restart app && systemctl is-active app")
            cluster["n2"].path("/root/old.deb").write_bytes(images.package(images.LAST_RELEASE).read_bytes())
            cluster.run("n2", "apt-get install --yes --allow-downgrades ./old.deb && systemctl reload heartbeat")
            cluster.settle()
            cluster.run("n1", "ha node standby n1")
            assert cluster.hosts_of("app") == ["n2"]

            cluster.run("n2", f"{INSTALL} && systemctl restart app && systemctl is-active app")
            cluster.run("n2", "systemctl reload heartbeat && ha resource stop app")
        with cluster.disturbing("n1", without=["n1"]):
            assert not starts(cluster, "n1", "app")
            cluster.run("n1", "apt-get remove --yes heartbeat-ha")
            assert starts(cluster, "n1", "app")
            cluster.run("n1", "systemctl stop app")
