# syntax=docker/dockerfile:1
# Build it from the root of the checkout: docker build -f deploy/compose/Dockerfile -t carillon:0.10.0 .
FROM node:24-trixie-slim AS build
WORKDIR /opt/carillon
COPY package.json package-lock.json .npmrc ./
RUN npm ci
COPY . .
RUN node scripts/build.mjs && npm prune --omit=dev

# Debian's nats-server is not used, because it has security flaws that hosts warn about.
FROM nats:2.15.1-alpine AS nats

FROM node:24-trixie-slim
# tini reaps orphaned processes, which node would not do as the first process.
# `carillon init` needs openssl, and a volume on Btrfs needs chattr from e2fsprogs.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends e2fsprogs openssl tini \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 10001 carillon \
    && useradd --uid 10001 --gid 10001 --no-create-home --shell /usr/sbin/nologin carillon \
    && install --directory --owner=10001 --group=10001 --mode=0700 /var/lib/carillon
COPY --from=nats /usr/local/bin/nats-server /usr/local/bin/nats-server
COPY --from=build /opt/carillon/package.json /opt/carillon/package.json
COPY --from=build /opt/carillon/node_modules /opt/carillon/node_modules
COPY --from=build /opt/carillon/build /opt/carillon/build
RUN ln -s /opt/carillon/build/deploy/carillon.js /usr/local/bin/carillon && chmod 0755 /opt/carillon/build/deploy/carillon.js
USER 10001:10001
WORKDIR /var/lib/carillon
VOLUME /var/lib/carillon
ENV NODE_ENV=production UV_THREADPOOL_SIZE=16 CARILLON_DATA=/var/lib/carillon
EXPOSE 7070 7170 7420 7620
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/tini", "--", "carillon"]
CMD ["host"]
