# Installs all three packages. They depend on each other's version, and installing them starts and restarts nothing.
- name: Choose the packages
  ansible.builtin.set_fact:
    packages: "{{ query('fileglob', release ~ '/cairn*' ~ ending) | reject('search', 'cairn-csi[^/]*$|-dbgsym_[^/]*$') | sort }}"
  vars:
    debian_name: "{{ {'x86_64': 'amd64', 'aarch64': 'arm64'}.get(ansible_facts.architecture) }}"
    ending: "{{ '_' ~ debian_name ~ '.deb' if ansible_facts.pkg_mgr == 'apt' else '.' ~ ansible_facts.architecture ~ '.rpm' }}"

- name: Check the packages
  ansible.builtin.assert:
    quiet: true
    that: packages | length == 3 and ansible_facts.pkg_mgr in ['apt', 'dnf', 'dnf5']
    fail_msg: >-
      {{ release }} must have cairn, cairn-master and cairn-chunkserver in one version, for {{ ansible_facts.architecture }}
      and for apt or dnf. This machine uses {{ ansible_facts.pkg_mgr }}. Found: {{ packages | map('basename') | list }}

- name: Create the directory for the packages
  ansible.builtin.file:
    path: /var/cache/cairn-packages
    state: directory
    mode: "0755"

# Each version replaces the previous file.
- name: Copy the packages
  ansible.builtin.copy:
    src: "{{ item.0 }}"
    dest: "/var/cache/cairn-packages/{{ item.1 }}{{ item.0 | splitext | last }}"
    mode: "0644"
  loop: "{{ packages | zip([1, 2, 3]) | list }}"
  loop_control:
    label: "{{ item.0 | basename }}"

- name: Install the packages with apt
  when: ansible_facts.pkg_mgr == 'apt'
  ansible.builtin.shell: |
    install() { apt-get -q -o DPkg::Lock::Timeout=300 install -y --no-remove "$@" /var/cache/cairn-packages/[123].deb; }
    install || { apt-get -q update && install; } || install --no-install-recommends
  environment:
    DEBIAN_FRONTEND: noninteractive
    LC_ALL: C
  register: installed
  changed_when: "'Setting up' in installed.stdout"

# Ansible's module needs dnf's Python library. RHEL 8 has that only for Python 3.6, which Ansible 2.17 cannot use.
# The first command refuses a downgrade, as apt does.
- name: Install the packages with dnf
  when: ansible_facts.pkg_mgr != 'apt'
  ansible.builtin.shell: |
    rpm --upgrade --test --replacepkgs --nodeps --nosignature /var/cache/cairn-packages/[123].rpm &&
      dnf install -y --setopt=localpkg_gpgcheck=0 /var/cache/cairn-packages/[123].rpm
  environment:
    LC_ALL: C
  register: installed_rpm
  changed_when: "'Nothing to do' not in installed_rpm.stdout ~ installed_rpm.stderr"
