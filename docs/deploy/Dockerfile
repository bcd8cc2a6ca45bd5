# The context is this folder with Rutile's package in it:
#   npm ci && npm run asbuild
#   npm pack --pack-destination docs/deploy && docker build -t rutile docs/deploy
FROM node:26-bookworm-slim

# Rutile runs etcd itself once a second host joins. The package's service never starts: the base
# image's policy-rc.d forbids that during the build, and a container has no service manager.
RUN apt-get update \
 && apt-get install -y --no-install-recommends etcd-server librocksdb7.8 \
 && rm -rf /var/lib/apt/lists/* \
 && install -d -o node -g node /opt/rutile /var/lib/rutile

# The user "node" of the base image, as a number, which Kubernetes needs for runAsNonRoot.
USER 1000:1000
WORKDIR /opt/rutile
COPY --chown=1000:1000 rutile-*.tgz ./
RUN npm install --prefix . --cache .npm --no-audit --no-fund ./rutile-*.tgz \
 && rm -rf .npm rutile-*.tgz
ENV PATH=/opt/rutile/node_modules/.bin:$PATH

# These addresses need a secret, which is no part of the image: docker run -e RUTILE_SECRET …
ENV RUTILE_DATA_DIR=/var/lib/rutile \
    RUTILE_CLIENT_URLS=0.0.0.0:2379 \
    RUTILE_SERVER_ADDR=0.0.0.0:20160 \
    RUTILE_SERVER_STATUS_ADDR=0.0.0.0:20180
# What clients are told to connect to. These fit ports that are published under the same numbers,
# for clients on the same host. The flag --host replaces all five addresses.
ENV RUTILE_ADVERTISE_CLIENT_URLS=127.0.0.1:2379 \
    RUTILE_SERVER_ADVERTISE_ADDR=127.0.0.1:20160

WORKDIR /var/lib/rutile
VOLUME /var/lib/rutile
EXPOSE 2379 2380 20160 20180
ENTRYPOINT ["rutile"]
CMD ["start"]
