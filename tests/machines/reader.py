# SPDX-License-Identifier: GPL-2.0-or-later
"""Types a page's commands on a machine as a new user would, and compares their output with the page."""

from tests.documents import is_shown_by
from tests.lab.hosts import now, wait_until
from tests.lab.machines import images
from tests.machines.cluster import TIMEOUT_S

REPEATED = ("curl ", "ha status")
"""Commands that only read. The reader repeats them until the cluster has converged."""
DEBIAN_12 = {
    "fence-agents-virsh": "fence-agents",
    "fence-agents-apc": "fence-agents inetutils-telnet",
    "fence-agents-ipmilan": "fence-agents ipmitool",
}
"""The names of packages that the pages give for Debian 12, in place of those in their commands."""


def with_logrotate(image):
    """Return an image that has every package of the pages' install commands, because machines reach no mirror."""
    return images.with_packages(image, "logrotate")


def true_output(machine, command, shown, *, any_node=False):
    """Run the command. Return `shown` if it is empty or matches, else the actual output."""
    began = now()

    def is_shown(output):
        return not shown or is_shown_by(shown, output, any_node=any_node)

    def final_attempt():
        done = machine.run(f"cd /root; exec 2>&1; {command}", input="", check=False, timeout=TIMEOUT_S)
        done.stdout = done.stdout.replace("Cluster demo on corosync:", "Cluster demo:")
        may_repeat = command.startswith(REPEATED) and now() - began < TIMEOUT_S
        is_final = done.returncode == 0 and is_shown(done.stdout)
        return None if may_repeat and not is_final else done

    done = wait_until(final_attempt, 2 * TIMEOUT_S, every=0.5, what=command)
    print(f"{machine}# {command}  ({now() - began:.1f} s)\n{done.stdout}", end="")
    assert done.returncode == 0, f"{machine}: {command}\n{done.stdout}"
    return shown if is_shown(done.stdout) else done.stdout
