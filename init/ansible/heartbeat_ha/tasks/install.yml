# SPDX-License-Identifier: GPL-2.0-or-later
# The module apt would need python3-apt, and takes a rebuilt package of the same version for the installed one.
- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Install the packages
    _ha_here: "{{ inventory_hostname in _ha_plan.install }}"
    _ha_run: |
      set -e
      export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
      apt_install() { apt-get install -qq --no-remove -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold "$@"; }
      # apt refuses to work after dpkg was interrupted.
      [ -z "$(ls /var/lib/dpkg/updates)" ] || dpkg --force-confold --configure --pending
      {% if _ha_host.missing %}
      apt-get update -qq
      apt_install -- {{ _ha_host.missing | map('quote') | join(' ') }}
      {% endif %}
      {% if _ha_host.package != 'installed' %}
      {{ 'touch ' ~ _ha_reload_marker if _ha_host.is_running else '' }}
      apt_install --reinstall -o APT::Sandbox::User=root ./package.deb
      {% endif %}

- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Unpack the package into the private folder, for check mode
    _ha_here: "{{ _ha_is_unpacked }}"
    _ha_reads: true
    _ha_run: dpkg-deb --extract package.deb unpacked
