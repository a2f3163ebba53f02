# SPDX-License-Identifier: GPL-2.0-or-later
- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Create the cluster
    _ha_here: "{{ _ha_is_first and _ha_plan.creates }}"
    _ha_run: >-
      {{ _ha }} cluster init {{ _ha_plan.init }} {{ _ha_machines }}
      --self {{ _ha_plan.names[inventory_hostname] | quote }}

- name: Show the times that were chosen
  ansible.builtin.debug:
    msg: "{{ _ha_answer.times }}"
  when: _ha_answer.times is defined

# A node probes the resources when it starts, and needs their secrets for that. The invitation of release 0.3.0
# lacks them.
- name: Copy the stored secrets
  when: not _ha_plan.creates
  block:
    - ansible.builtin.import_tasks: step.yml
      vars:
        _ha_title: Read the stored secrets
        _ha_here: "{{ _ha_is_first }}"
        _ha_reads: true
        _ha_run: >-
          [ -d /var/lib/heartbeat/lrm/secrets ] || exit 0;
          tar -C / -czf secrets.tar.gz var/lib/heartbeat/lrm/secrets && base64 secrets.tar.gz

    - name: Keep the secrets for the next step
      ansible.builtin.set_fact:
        _ha_secrets: "{{ hostvars[_ha_plan.hosts[0]]._ha_step.stdout }}"
      no_log: true

    - ansible.builtin.import_tasks: step.yml
      vars:
        _ha_title: Store the secrets on the joining hosts
        _ha_here: "{{ inventory_hostname in _ha_plan.empty and _ha_secrets is truthy }}"
        _ha_input: "{{ _ha_secrets }}"
        _ha_run: umask 022 && base64 --decode | tar -C / -xzp

- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Read the invitation
    _ha_here: "{{ _ha_is_first }}"
    _ha_reads: true
    _ha_run: "{{ _ha }} cluster invite"

- name: Keep the invitation for the next step
  ansible.builtin.set_fact:
    _ha_invited: "{{ hostvars[_ha_plan.hosts[0]]._ha_step | heartbeat_ha_answer }}"
  no_log: true

- ansible.builtin.import_tasks: step.yml
  vars:
    _ha_title: Join the cluster
    _ha_here: "{{ inventory_hostname in _ha_plan.empty and not _ha_is_first }}"
    _ha_input: "{{ _ha_invited.invitation }}"
    _ha_run: >-
      {{ _ha }} cluster join - --fingerprint {{ _ha_invited.fingerprint | quote }}
      --self {{ _ha_plan.names[inventory_hostname] | quote }} {{ '--new' if inventory_hostname in _ha_plan.unnamed else '' }}

- name: Show the warnings of the join
  ansible.builtin.debug:
    msg: "{{ _ha_answer.warnings }}"
  when: _ha_answer.warnings | default([]) | length > 0

- name: Forget the keys and secrets
  ansible.builtin.set_fact:
    _ha_invited: {}
    _ha_secrets: ""
