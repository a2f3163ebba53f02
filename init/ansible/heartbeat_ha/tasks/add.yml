# SPDX-License-Identifier: GPL-2.0-or-later
- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Add the node to the cluster's list
    _ha_here: "{{ _ha_is_first }}"
    _ha_run: "{{ _ha }} node add {{ _ha_plan.names[_ha_node] | quote }}"

- name: Start the node
  ansible.builtin.import_tasks: start.yml
  vars:
    _ha_starting: ["{{ _ha_node }}"]

- name: Wait for the node
  ansible.builtin.import_tasks: wait.yml
  vars:
    _ha_awaited: ["{{ _ha_node }}"]
