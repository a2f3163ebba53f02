# SPDX-License-Identifier: GPL-2.0-or-later
# Runs the shell command _ha_run on the hosts where _ha_here is true. _ha_answer is then its JSON.
#   _ha_title    the task's name
#   _ha_input    its standard input
#   _ha_reads    it changes nothing, and runs in check mode too
#   _ha_accepts  exit codes other than 0 that are not a failure
# Input and output can hold keys, so only the error message is shown. A failure on one host stops all hosts of the
# cluster. any_errors_fatal would also stop other clusters, and skip the removal of the private folder.
- name: "{{ _ha_title }}"
  ansible.builtin.shell:
    cmd: "{{ _ha_run }}"
    stdin: "{{ _ha_input | default('') }}"
    chdir: "{{ _ha_folder }}"
  register: _ha_step
  when: _ha_here | bool and (_ha_reads | default(false) | bool or not ansible_check_mode)
  check_mode: false
  changed_when: not _ha_reads | default(false) | bool and _ha_answer.changed | default(_ha_step.rc | default(1) == 0)
  failed_when: false
  ignore_unreachable: true
  no_log: true

- name: Stop if that has failed on a host
  ansible.builtin.fail:
    msg: "{{ _ha_failures }}"
  vars:
    _ha_results: "{{ dict(_ha_plan.hosts | zip(_ha_plan.hosts | map('extract', hostvars, '_ha_step'))) }}"
    _ha_failures: "{{ _ha_results | heartbeat_ha_failures(_ha_accepts | default([])) }}"
  when: _ha_failures | length > 0
