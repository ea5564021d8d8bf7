# Runs `cairn join` for `role`, once for each list of options in `joins`. The token stays on the control machine, so that
# later runs repeat the same command. A machine that has joined without the playbook has no token, and is left alone.
- name: Check that a server without a token does not have the address of another machine
  ansible.builtin.shell: |
    address=$(sed -n 's/^ *advertise *= *"\(tcp:\)\?\([^ ]*\):[0-9]*".*/\2/p' /etc/cairn/{{ role }}.toml)
    if [ -z "$address" ] || [ "$address" = {{ server_address | quote }} ]; then exit 0; fi
    for other in {% for name in groups.all %}{{ hostvars[name].cairn_address | default(hostvars[name].ansible_host) | default(name) | quote }} {% endfor %}; do
      [ "$address" = "$other" ] || continue
      echo "The {{ role }} here has the address $address: correct cairn_address. If this machine is a clone, reinstall it." >&2
      exit 1
    done
  when: role != 'client' and role in joined and token is not file
  vars: &token_file
    token: "{{ authority }}/ansible/{{ role }}-{{ inventory_hostname }}.token"
  changed_when: false

- name: Join
  vars: *token_file
  when: role not in joined or token is file
  block:
    - name: Create the token
      ansible.builtin.shell:
        cmd: |
          umask 077
          cairn cluster token {{ authority | quote }} --role {{ role }} --name {{ inventory_hostname | quote }} --force >{{ token | quote }}.new &&
            mv {{ token | quote }}.new {{ token | quote }}
      when: role not in joined
      delegate_to: localhost
      vars: {ansible_become: false}
      throttle: 1

    # The result would contain the token.
    - name: Run cairn join
      ansible.builtin.command:
        argv: "{{ ['cairn', 'join'] + item }}"
        stdin: "{{ lookup('file', token) }}"
      loop: "{{ joins }}"
      no_log: true
      register: joining
      changed_when: "'nothing changed' not in joining.stdout"
      failed_when: false

    - name: Show the messages of cairn join
      ansible.builtin.debug:
        msg: "{{ joining.results | map(attribute='stderr', default='') | join(' ') }}"
      vars:
        failures: "{{ joining.results | map(attribute='rc', default=1) | reject('==', 0) | list }}"
      when: failures != [] or joining.results | selectattr('stderr') | list != []
      failed_when: failures != []
