# SPDX-License-Identifier: GPL-2.0-or-later
# Starts the hosts in _ha_starting. Debian starts corosync with its example file, so a new node needs a restart.
- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Start Heartbeat
    _ha_here: "{{ inventory_hostname in _ha_starting }}"
    _ha_run: |
      set -e
      {% if heartbeat_ha_layer == 'corosync' %}
      if corosync-cmapctl -g nodelist.node.0.ring0_addr 2>&1 | grep -q '= 127.0.0.1$'; then systemctl restart corosync; fi
      systemctl start corosync
      {% endif %}
      systemctl start heartbeat || { systemctl show --value --property StatusText heartbeat >&2; exit 1; }
      rm -f {{ _ha_reload_marker }}
