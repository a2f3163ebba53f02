# SPDX-License-Identifier: GPL-2.0-or-later
"""Lab hosts that are machines: systemd as pid 1 on a minimal Debian root, with the journal, ssh, power and reboot.

Besides what the lab needs, they need debootstrap, a cgroup2 mount, and a machine whose apt uses a Debian mirror.
HA_DEBIAN selects the hosts' release, 12 or 13. HA_LAB_CACHE names the folder of their images (/var/cache/ha-lab).

layers        cached overlay layers, and the scripts that build them
images        the images: Debian, corosync, Pacemaker, a compiler, and each release of the product
rpms          the product's rpm, and an image with RHEL's layout; its stand-ins are in the folder rhel
used_postgresql  a database with a history, and its archive
newest_postgresql  an image with the newest PostgreSQL of conda-forge, in Debian's layout
machine       a machine, and a lab of machines
power_switch  an APC power switch for the stock fence_apc, which really cuts the machines' power
watchdogs     stand-ins for watchdogs, which really cut the power of a machine that stops feeding its own
slow_loading  a fault: rmd is slow to load its code in a reload
late_workers  a fault: a worker starts late
enter-root    mounts a root directory, then boots systemd or runs a build script in it
"""
