# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes lab machines refuse root's ssh login, as cloud images do."""

from __future__ import annotations

import shutil
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor

from tests.lab.machines import images
from tests.lab.machines.machine import Machine, Machines

USER = "admin"
SETTING = f"HA_SSH_USER={USER}"
_FORBID = f"""set -e
tar -C / -xf /lab/sudo.tar --keep-directory-symlink --exclude ./usr/share
useradd --create-home --shell /bin/bash --password '*' {USER}
install -D -m 644 /root/.ssh/authorized_keys /home/{USER}/.ssh/authorized_keys
echo 'echo Welcome' >/home/{USER}/.bashrc
echo '{USER} ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/heartbeat
echo 'PermitRootLogin no' >/etc/ssh/sshd_config.d/no-root.conf
systemctl restart ssh
"""


def forbid_root_login(machines: Machines, without_setting: Collection[str] = ()) -> None:
    """Let root's key log in only as USER, who may use sudo and whose login script prints a line. It outlasts boots.

    SETTING is added to /etc/default/heartbeat, except on the machines `without_setting`.
    """
    shutil.copy(images.sudo(machines.image.debian), machines.shared)

    def forbid(machine: Machine) -> None:
        machine.run(_FORBID + ("" if machine.name in without_setting else f"echo {SETTING} >>/etc/default/heartbeat"))

    with ThreadPoolExecutor() as pool:
        list(pool.map(forbid, machines))
