# One PD and three stores, each in its own container: docker compose -f compose.roles.yaml up --wait
# Clients join this network and connect to rutile://SECRET@pd.
name: rutile

x-secret: &secret
  RUTILE_SECRET: ${RUTILE_SECRET:?export the secret that rutile secret has printed}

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
    test: ["CMD", "node", "-e", "https.get('https://127.0.0.1:20180/ready', { rejectUnauthorized: false }, (r) => process.exit(r.statusCode === 200 ? 0 : 1))"]
    interval: 10s
    start_period: 5m

services:
  pd:
    <<: *member
    command: ["pd"]
    environment:
      <<: *secret
      RUTILE_ADVERTISE_CLIENT_URLS: pd:2379
    # For `rutile ctl dashboard` on this machine.
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["pd:/var/lib/rutile"]
    healthcheck:
      test: ["CMD", "node", "-e", "https.get('https://127.0.0.1:2379/ready', { rejectUnauthorized: false }, (r) => process.exit(r.statusCode === 200 ? 0 : 1))"]
      interval: 10s
      start_period: 5m

  store-1:
    <<: *store
    environment:
      <<: *secret
      RUTILE_PD_ENDPOINTS: pd:2379
      RUTILE_SERVER_ADVERTISE_ADDR: store-1:20160
    volumes: ["store-1:/var/lib/rutile"]

  store-2:
    <<: *store
    environment:
      <<: *secret
      RUTILE_PD_ENDPOINTS: pd:2379
      RUTILE_SERVER_ADVERTISE_ADDR: store-2:20160
    volumes: ["store-2:/var/lib/rutile"]

  store-3:
    <<: *store
    environment:
      <<: *secret
      RUTILE_PD_ENDPOINTS: pd:2379
      RUTILE_SERVER_ADVERTISE_ADDR: store-3:20160
    volumes: ["store-3:/var/lib/rutile"]

volumes:
  pd:
  store-1:
  store-2:
  store-3:
