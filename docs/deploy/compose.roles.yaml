# One PD and three stores, each in its own container: docker compose -f compose.roles.yaml up --wait
# Clients join this network and connect to rutile://pd:2379.
name: rutile

x-member: &member
  build: .
  # A store that was removed from the cluster exits 0, and so stays down.
  restart: on-failure
  # Longer than the 20 s that running requests get.
  stop_grace_period: 30s
  mem_limit: 2g
  ulimits:
    nofile: 65536
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-store: &store
  <<: *member
  command: ["store"]
  healthcheck:
    test: ["CMD", "node", "-e", "fetch('http://127.0.0.1:20180/ready').then((r) => process.exit(r.ok ? 0 : 1))"]
    interval: 10s
    start_period: 5m

services:
  pd:
    <<: *member
    command: ["pd"]
    environment:
      RUTILE_ADVERTISE_CLIENT_URLS: http://pd:2379
    # For the dashboard, at http://127.0.0.1:2379/. There is no TLS, so only this host may reach it.
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["pd:/var/lib/rutile"]
    healthcheck:
      test: ["CMD", "node", "-e", "fetch('http://127.0.0.1:2379/ready').then((r) => process.exit(r.ok ? 0 : 1))"]
      interval: 10s
      start_period: 5m

  store-1:
    <<: *store
    environment:
      RUTILE_PD_ENDPOINTS: pd:2379
      RUTILE_SERVER_ADVERTISE_ADDR: store-1:20160
    volumes: ["store-1:/var/lib/rutile"]

  store-2:
    <<: *store
    environment:
      RUTILE_PD_ENDPOINTS: pd:2379
      RUTILE_SERVER_ADVERTISE_ADDR: store-2:20160
    volumes: ["store-2:/var/lib/rutile"]

  store-3:
    <<: *store
    environment:
      RUTILE_PD_ENDPOINTS: pd:2379
      RUTILE_SERVER_ADVERTISE_ADDR: store-3:20160
    volumes: ["store-3:/var/lib/rutile"]

volumes:
  pd:
  store-1:
  store-2:
  store-3:
