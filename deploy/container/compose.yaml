# A cluster on one machine, mounted on $CAIRN_MOUNT (default /mnt/cairn). That directory must exist on a shared mount;
# with systemd, all mounts are shared. See docs/install.md, "Run Cairn in containers".
#
#   podman-compose -f deploy/container/compose.yaml up -d      # or docker compose
#
# The programs communicate unencrypted, on their own network. Anyone who can reach this network has full access, so use
# it on a single machine only.
x-cairn: &cairn
  image: ${CAIRN_IMAGE:-cairn}
  restart: unless-stopped
  environment: {CAIRN_TLS: "off", CAIRN_MASTERS: "master:9400"}
  stop_grace_period: 60s
services:
  master:
    <<: *cairn
    command: cairn-master --init --set tls.mode=off --set master.folder=/data/master --set master.listen=0.0.0.0:9400 --set master.advertise=master:9400
    volumes: ["master:/data"]
  chunkserver-1:
    <<: *cairn
    depends_on: [master]
    command: sh -c "install -d /data/chunks && exec cairn-chunkserver --set tls.mode=off --set store.directories=/data/chunks --set chunkserver.listen=0.0.0.0:9410 --set chunkserver.advertise=chunkserver-1:9410 --set chunkserver.masters=master:9400"
    volumes: ["chunks-1:/data"]
  chunkserver-2:
    <<: *cairn
    depends_on: [master]
    command: sh -c "install -d /data/chunks && exec cairn-chunkserver --set tls.mode=off --set store.directories=/data/chunks --set chunkserver.listen=0.0.0.0:9410 --set chunkserver.advertise=chunkserver-2:9410 --set chunkserver.masters=master:9400"
    volumes: ["chunks-2:/data"]
  chunkserver-3:
    <<: *cairn
    depends_on: [master]
    command: sh -c "install -d /data/chunks && exec cairn-chunkserver --set tls.mode=off --set store.directories=/data/chunks --set chunkserver.listen=0.0.0.0:9410 --set chunkserver.advertise=chunkserver-3:9410 --set chunkserver.masters=master:9400"
    volumes: ["chunks-3:/data"]
  mount:
    <<: *cairn
    depends_on: [master, chunkserver-1, chunkserver-2, chunkserver-3]
    command: cairn mount -f -o mount_timeout=60 master:9400 /mnt/cairn
    privileged: true
    pid: host  # the kernel names callers by their process ids
    devices: ["/dev/fuse"]
    volumes: ["${CAIRN_MOUNT:-/mnt/cairn}:/mnt/cairn:rshared"]
    stop_grace_period: 300s
volumes: {master: {}, chunks-1: {}, chunks-2: {}, chunks-3: {}}
