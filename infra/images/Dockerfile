# syntax=docker/dockerfile:1
#
# This image runs either a regional agent or a router, depending on the container's command. Build it from the
# repository's root with `docker build -f infra/images/Dockerfile -t patina .`
#
# The agent's configuration must set `api.access`, as those from `patina join` do. The image has no variable for it,
# because a variable would override the file.

ARG BASE=docker.io/library/node:26.15.1-bookworm-slim

FROM $BASE AS build
WORKDIR /source
COPY . .
# The packed archive includes all dependencies, at the versions in the lock file.
RUN npm pack --silent && mkdir /installed && tar -xzf patina-*.tgz -C /installed --strip-components=1 --no-same-owner

FROM $BASE
LABEL org.opencontainers.image.title="patina" \
  org.opencontainers.image.description="Multi-region service discovery without consensus" \
  org.opencontainers.image.licenses="Apache-2.0"
ENV NODE_ENV=production
WORKDIR /app
RUN apt-get update && apt-get install --yes --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
COPY --from=build /installed ./
RUN ln -s /app/ops/cli/bin/patina.js /usr/local/bin/patina
RUN mkdir -p /var/lib/patina /var/lib/patina-checkpoints && chown node:node /var/lib/patina /var/lib/patina-checkpoints
# 1000 is the user `node`. Kubernetes can verify `runAsNonRoot` only for a numeric user id.
USER 1000
VOLUME ["/var/lib/patina"]
EXPOSE 7946/tcp 7946/udp 8080/tcp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s --start-period=20s --retries=3 \
  CMD ["node", "-e", "fetch('http://127.0.0.1:8080/livez').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"]
# Node runs under tini, because as PID 1 it would ignore any signal that has no handler. That includes SIGTERM during
# startup, and the watchdog's SIGABRT. Without Node's flag, a busy agent takes up to 48 MiB more.
ENTRYPOINT ["tini", "-s", "--", "node", "--max-semi-space-size=16"]
CMD ["regional/bundle/main.js", "--config", "/etc/patina/patina.toml"]
