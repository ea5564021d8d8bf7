# `cairn join --compress` has changed the configuration. A chunkserver that was already running needs a restart.
- name: Ask which disks compress
  ansible.builtin.command: cairn server disks --json
  environment: "{{ as_administrator }}"
  delegate_to: localhost
  vars: {ansible_become: false}
  register: reported
  changed_when: false
  failed_when: reported.rc not in [0, 3]

- ansible.builtin.include_tasks: restart_chunkserver.yml
  vars:
    outdated_chunkservers: [cairn-chunkserver]
  when: >-
    reported.stdout | from_json | selectattr('address', 'match', ('tcp:' ~ server_address ~ ':') | regex_escape)
      | selectattr('state', '==', 'ok') | rejectattr('compresses') | list != []
