# Checks the inventory against the machines, and provides the certificate authority and an administrator's certificate.
- name: Check the variables
  ansible.builtin.assert:
    quiet: true
    that:
      - not ansible_check_mode
      - cairn_release is defined and cairn_authority is defined
      - groups.cairn_masters | default([]) | length in [1, 3, 5]
      - "[cairn_disks | default([]), cairn_labels | default([]), cairn_mounts | default([])] | select('string') | list == []"
      - cairn_wait | default('30min') | string is search('[a-z]$')
    fail_msg: >-
      Set cairn_release and cairn_authority, put 1, 3 or 5 machines into the group cairn_masters, and write cairn_disks,
      cairn_labels and cairn_mounts as lists. Give cairn_wait a unit, as in 10min. The playbook has no --check mode.

# default() would hide a value that uses an unknown fact.
- name: Check the addresses
  ansible.builtin.assert:
    quiet: true
    that:
      - "'cairn_address' not in hostvars[inventory_hostname] or cairn_address is defined"
      - "'{' not in master_addresses"
    fail_msg: >-
      A cairn_address uses an unknown variable. With --limit, the facts of the other machines are unknown: write the
      masters' addresses out.

- name: Check that an unfinished cluster has the inventory's masters
  ansible.builtin.assert:
    quiet: true
    that: master_addresses.split(',') | reject('in', lookup('file', authority ~ '/masters')) | list == []
    fail_msg: >-
      The first run has failed, and {{ authority }}/masters has other addresses than the inventory ({{ master_addresses }}).
      See "Start over" in ansible.md.
  when: may_create_cluster is file

- name: List this machine's certificates
  ansible.builtin.find:
    paths: /etc/cairn/tls
    patterns: "*.crt"
  register: certificates

- name: Note the roles that this machine has joined with
  ansible.builtin.set_fact:
    joined: "{{ certificates.files | map(attribute='path') | map('basename') | map('splitext') | map('first') | list }}"

- name: Refuse to create a second authority for a machine that has joined
  ansible.builtin.assert:
    quiet: true
    that: joined == [] or (authority ~ '/ca.crt') is file
    fail_msg: "This machine belongs to a cluster, but {{ authority }} has no certificate authority: correct cairn_authority."

- name: Refuse to create an authority without asking all masters
  ansible.builtin.assert:
    quiet: true
    that: groups.cairn_masters is subset(ansible_play_hosts) or (authority ~ '/ca.crt') is file
    fail_msg: >-
      {{ authority }} has no certificate authority: correct cairn_authority. To create a new cluster, run without --limit.

- name: Compare the authorities
  when: "'ca' in joined"
  block:
    - name: Read this machine's authority
      ansible.builtin.slurp:
        src: /etc/cairn/tls/ca.crt
      register: trusted

    # While the authority is being replaced, one side has both.
    - name: Refuse the authority of another cluster
      ansible.builtin.assert:
        quiet: true
        that: ours in theirs or theirs in ours
        fail_msg: "This machine belongs to another cluster than {{ authority }}: correct cairn_authority."
      vars:
        ours: "{{ lookup('file', authority ~ '/ca.crt') }}"
        theirs: "{{ trusted.content | b64decode | trim }}"

- name: Prepare the control machine
  delegate_to: localhost
  vars: {ansible_become: false}
  run_once: true
  block:
    - name: Create the certificate authority
      ansible.builtin.command:
        argv: [cairn, cluster, init, "{{ authority }}", --master, "{{ master_addresses }}"]
        creates: "{{ authority }}/ca.crt"
      register: created

    - name: Create the directory for the playbook's certificate and tokens
      ansible.builtin.file:
        path: "{{ authority }}/ansible"
        state: directory
        mode: "0700"

    - name: Allow the first master to create the cluster, once
      ansible.builtin.file:
        path: "{{ may_create_cluster }}"
        state: touch
        mode: "0600"
      when: created is changed

    - name: Issue the playbook's certificate
      ansible.builtin.command:
        argv: [cairn, cluster, issue, "{{ authority }}", --role, admin, --name, ansible, --out, "{{ authority }}/ansible/tls"]
        creates: "{{ authority }}/ansible/tls/admin.crt"
