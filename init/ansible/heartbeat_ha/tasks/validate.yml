# SPDX-License-Identifier: GPL-2.0-or-later
# Finds mistakes before any host becomes a node. Check mode plans the file in apply.yml.
- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Try the settings in the private folder
    _ha_here: "{{ inventory_hostname in _ha_plan.empty }}"
    _ha_reads: true
    _ha_run: >-
      {{ _ha }} cluster init {{ _ha_plan.init }} --self {{ _ha_plan.names[inventory_hostname] | quote }}
      --root "$PWD/trial"

- name: Keep the kinds of the machines, which decide the times of a new cluster
  ansible.builtin.set_fact:
    _ha_machines: "{{ _ha_plan.hosts | map('extract', hostvars, '_ha_step') | heartbeat_ha_machine_options }}"
  no_log: true

- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Check the file
    _ha_here: "{{ _ha_is_first and heartbeat_ha_config is truthy and (_ha_plan.creates or _ha_plan.has_quorum) }}"
    _ha_reads: true
    _ha_run: >-
      {{ _ha }} {% if _ha_plan.creates %}cluster init {{ _ha_plan.init }} {{ _ha_machines }}
      --self {{ _ha_plan.names[inventory_hostname] | quote }} --dry-run --cib
      {% else %}{{ _ha_apply }} --dry-run {{ _ha_plan.new_nodes }}{% endif %} {{ _ha_file }}
  when: not ansible_check_mode
