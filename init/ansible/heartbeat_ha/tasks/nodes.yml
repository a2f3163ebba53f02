# SPDX-License-Identifier: GPL-2.0-or-later
- name: Start the cluster's nodes
  ansible.builtin.include_tasks: start.yml
  loop: "{{ _ha_plan.start }}"
  loop_control: {loop_var: _ha_starting}

- name: Wait for the cluster's nodes
  ansible.builtin.import_tasks: wait.yml
  vars:
    _ha_awaited: "{{ _ha_plan.hosts | difference(_ha_plan.add) }}"

- name: Reload the upgraded nodes, one at a time
  ansible.builtin.include_tasks: reload.yml
  loop: "{{ _ha_plan.reload }}"
  loop_control: {loop_var: _ha_node}

- name: Add the new nodes, one at a time
  ansible.builtin.include_tasks: add.yml
  loop: "{{ _ha_plan.add }}"
  loop_control: {loop_var: _ha_node}

- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Set whether the node starts at boot
    _ha_here: "{{ inventory_hostname in _ha_plan.switch_boot }}"
    _ha_run: >-
      systemctl {{ 'enable' if heartbeat_ha_start_at_boot | bool else 'disable' }}
      {{ 'corosync' if heartbeat_ha_layer == 'corosync' else '' }} heartbeat
