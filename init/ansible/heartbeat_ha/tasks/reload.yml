# SPDX-License-Identifier: GPL-2.0-or-later
# The reload returns when the node has its quorum and a DC again.
- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Reload Heartbeat
    _ha_here: "{{ inventory_hostname == _ha_node }}"
    _ha_run: |
      systemctl reload heartbeat || { systemctl show --value --property StatusText heartbeat >&2; exit 1; }
      rm -f {{ _ha_reload_marker }}
