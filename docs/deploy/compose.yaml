# Three hosts, of which any may fail. Clients join this network and connect to rutile://SECRET@host-1,host-2,host-3.
# A host listens only on the address of its name, not on the container's 127.0.0.1.
name: rutile

x-host: &host
  build: .
  environment:
    RUTILE_SECRET: ${RUTILE_SECRET:?export the secret that rutile secret has printed}
  # Reaps the processes that etcd leaves behind when it ends.
  init: true
  # With on-failure, Docker would not start them after a reboot.
  restart: unless-stopped
  # Longer than the 20 s that running requests get.
  stop_grace_period: 30s
  mem_limit: 2g
  ulimits:
    nofile: 65536
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-patience: &patience
  interval: 10s
  start_period: 5m

services:
  host-1:
    <<: *host
    command: ["start", "--data-dir", "/var/lib/rutile", "--host", "host-1", "--join", "host-1,host-2,host-3"]
    # For `rutile ctl dashboard` on this machine.
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["store-1:/var/lib/rutile"]
    healthcheck:
      <<: *patience
      test: ["CMD", "node", "-e", "https.get('https://host-1:20180/ready', { rejectUnauthorized: false }, (r) => process.exit(r.statusCode === 200 ? 0 : 1))"]

  host-2:
    <<: *host
    command: ["start", "--data-dir", "/var/lib/rutile", "--host", "host-2", "--join", "host-1,host-2,host-3"]
    volumes: ["store-2:/var/lib/rutile"]
    healthcheck:
      <<: *patience
      test: ["CMD", "node", "-e", "https.get('https://host-2:20180/ready', { rejectUnauthorized: false }, (r) => process.exit(r.statusCode === 200 ? 0 : 1))"]

  host-3:
    <<: *host
    command: ["start", "--data-dir", "/var/lib/rutile", "--host", "host-3", "--join", "host-1,host-2,host-3"]
    volumes: ["store-3:/var/lib/rutile"]
    healthcheck:
      <<: *patience
      test: ["CMD", "node", "-e", "https.get('https://host-3:20180/ready', { rejectUnauthorized: false }, (r) => process.exit(r.statusCode === 200 ? 0 : 1))"]

# compose.roles.yaml has the same names, on purpose: a host refuses the data of its stores, and so no
# empty cluster starts beside one that was made with that file.
volumes:
  store-1:
  store-2:
  store-3:
