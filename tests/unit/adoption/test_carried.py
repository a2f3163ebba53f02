# SPDX-License-Identifier: GPL-2.0-or-later
"""What a move restores of the old manager's status and files."""

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.admin.adoption import carried, leftovers
from ha.admin.adoption.model import Carried
from ha.admin.kit.cib_text import parsed, view
from ha.lrm.model.units import drop_ins
from ha.root import Root
from ha.runner import secrets
from tests.unit.adoption.fake_cluster import idle_cib


@pytest.mark.parametrize(
    ("expires", "present", "granted"),
    [
        ("3000", "", "true"),
        ("1500", "", "false"),
        ("1", "", "true"),
        ("3000", '<ticket_state id="t" granted="false"/>', None),
        ("3000", '<ticket_state id="t" owner="7"/>', "true"),
    ],
    ids=["valid", "expired meanwhile", "manual", "revoked meanwhile", "annotated meanwhile"],
)
def test_a_ticket_is_granted_again_only_if_no_other_site_may_have_it(expires, present, granted):
    before = Carried(at_s=1000, tickets={"t": {"granted": "true", "expires": expires}})
    cib = etree.fromstring(f"<cib><status><tickets>{present}</tickets></status></cib>")
    assert carried.missing_tickets(before, cib, 2000).find("tickets/ticket_state").get("granted") == granted


def test_a_remote_node_gets_its_attributes_only_if_it_runs_what_it_ran():
    cib, cluster = parsed(idle_cib()), view(idle_cib())
    record = carried.recorded(cib, cluster, None, has_start_state=False)
    etree.strip_elements(cib, "transient_attributes")
    assert list(carried.missing_attributes(record, cib, cluster)) == [("r1", "disk", "1")]
    assert not list(carried.missing_attributes(replace(record, running={"r1": ("cache", "db")}), cib, cluster))


def test_secrets_carry_over_in_both_directions_and_stay_private(tmp_path):
    root = Root(str(tmp_path))
    root.path("/var/lib/pacemaker").mkdir(parents=True)
    secrets.write(root, "db", "passwd", "first")
    leftovers.copy_secrets(root, "Heartbeat")
    file = root.path(leftovers.PACEMAKER_SECRETS) / "db/passwd"
    assert (file.read_text(), file.stat().st_mode & 0o777) == ("first\n", 0o600)
    secrets.write(root, "db", "passwd", "stale")
    leftovers.copy_secrets(root, "Pacemaker")
    assert secrets.read(root, "db", "passwd") == "first"


def test_pacemaker_is_left_only_the_drop_ins_that_it_removes(tmp_path):
    units = tmp_path / "run/systemd/system"
    for unit in ("shop.service", "data.mount"):
        (units / f"{unit}.d").mkdir(parents=True)
        for name, text in drop_ins(unit).items():
            (units / f"{unit}.d" / name).write_text(text)
    leftovers.leave_units_to_pacemaker(Root(str(tmp_path)))
    (left,) = units.glob("*/*")
    assert left == units / "shop.service.d/50-pacemaker.conf"
    assert {"Before=pacemaker.service", "Restart=no"} <= set(left.read_text().splitlines())
