# Installs a release, restarts the servers that run an earlier one, and joins new machines. See docs/ansible.md.
- name: Check the inventory, and install the packages
  hosts: cairn_masters:cairn_chunkservers:cairn_clients
  become: true
  any_errors_fatal: true
  gather_subset: [min, network]
  vars_files: [settings.yml]
  tasks:
    - ansible.builtin.import_tasks: tasks/authority.yml
    - ansible.builtin.import_tasks: tasks/packages.yml
    - ansible.builtin.import_tasks: tasks/outdated.yml

- name: Restart outdated masters, except the leader
  hosts: cairn_masters
  become: true
  any_errors_fatal: true
  gather_facts: false
  serial: 1
  vars_files: [settings.yml]
  tasks:
    - ansible.builtin.include_tasks: tasks/restart_master.yml
      when: master_is_outdated and not master_leads

- name: Restart the leader if it is outdated
  hosts: cairn_masters
  become: true
  any_errors_fatal: true
  gather_facts: false
  serial: 1
  vars_files: [settings.yml]
  tasks:
    - ansible.builtin.include_tasks: tasks/restart_master.yml
      when: master_is_outdated and master_leads

- name: Restart outdated chunkservers
  hosts: cairn_chunkservers
  become: true
  any_errors_fatal: true
  gather_facts: false
  serial: 1
  vars_files: [settings.yml]
  tasks:
    - ansible.builtin.include_tasks: tasks/restart_chunkserver.yml
      when: outdated_chunkservers | length > 0

- name: Join the masters
  hosts: cairn_masters
  become: true
  any_errors_fatal: true
  gather_facts: false
  serial: 1
  vars_files: [settings.yml]
  tasks:
    - ansible.builtin.import_tasks: tasks/join.yml
      vars:
        role: master
        joins: ["{{ ['--address', server_address] + ([] if may_create_cluster is file else ['--existing']) }}"]
    - name: Note that the cluster exists
      ansible.builtin.file:
        path: "{{ may_create_cluster }}"
        state: absent
      delegate_to: localhost
      vars: {ansible_become: false}

- name: Join the chunkservers
  hosts: cairn_chunkservers
  become: true
  any_errors_fatal: true
  gather_facts: false
  vars_files: [settings.yml]
  tasks:
    - ansible.builtin.import_tasks: tasks/join.yml
      vars:
        role: chunkserver
        disks: "{{ cairn_disks | default([]) | map('regex_replace', '^', '--disk=') | list }}"
        labels: "{{ cairn_labels | default([]) | map('regex_replace', '^', '--label=') | list }}"
        domain: "{{ ['--domain=' ~ cairn_domain] if cairn_domain is defined else [] }}"
        compress: "{{ ['--compress'] if cairn_compress | default(false) | bool else [] }}"
        joins: ["{{ ['--address', server_address] + disks + labels + domain + compress }}"]

- name: Turn compression on in running chunkservers
  hosts: cairn_chunkservers
  become: true
  any_errors_fatal: true
  gather_facts: false
  serial: 1
  vars_files: [settings.yml]
  tasks:
    - ansible.builtin.include_tasks: tasks/compress.yml
      when: cairn_compress | default(false) | bool

- name: Replace outdated mounts, and join the clients
  hosts: cairn_masters:cairn_chunkservers:cairn_clients
  become: true
  gather_facts: false
  vars_files: [settings.yml]
  tasks:
    - name: Replace the processes of the mounts; files stay open
      ansible.builtin.command: cairn remount --all
      when: "'mounts' in outdated.stdout_lines"
    - ansible.builtin.import_tasks: tasks/join.yml
      when: inventory_hostname in groups.cairn_clients | default([])
      vars:
        role: client
        mounts: "{{ cairn_mounts | default([]) | map('regex_replace', '^', '--mount=') | batch(1) | list or [[]] }}"
        # A mount beside a chunkserver gets that one's domain.
        has_domain: "{{ cairn_domain is defined and inventory_hostname not in groups.cairn_chunkservers | default([]) }}"
        domain: "{{ ['--domain=' ~ cairn_domain] if has_domain | bool else [] }}"
        joins: "{{ mounts | product([domain]) | map('flatten') | list }}"
