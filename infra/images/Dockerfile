# syntax=docker/dockerfile:1
#
# One image for both tiers; the command selects the tier. Build it in the repository's root:
# `docker build -f infra/images/Dockerfile -t patina .`

ARG BASE=docker.io/library/node:24-bookworm-slim

FROM $BASE AS build
WORKDIR /source
COPY . .
# The archive has all libraries, at the versions of the lock file.
RUN npm pack --silent && mkdir /installed && tar -xzf patina-*.tgz -C /installed --strip-components=1 --no-same-owner

FROM $BASE
LABEL org.opencontainers.image.title="patina" \
  org.opencontainers.image.description="A two-tier, regionalized cluster control plane" \
  org.opencontainers.image.licenses="Apache-2.0"
ENV NODE_ENV=production
WORKDIR /app
RUN apt-get update && apt-get install --yes --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
COPY --from=build /installed ./
RUN ln -s /app/ops/cli/bin/patina.js /usr/local/bin/patina
RUN mkdir -p /var/lib/patina /var/lib/patina-checkpoints && chown node:node /var/lib/patina /var/lib/patina-checkpoints
# The user `node`. Kubernetes can verify `runAsNonRoot` only for a number.
USER 1000
VOLUME ["/var/lib/patina"]
EXPOSE 7946/tcp 7946/udp 8080/tcp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s --start-period=20s --retries=3 \
  CMD ["node", "-e", "fetch('http://127.0.0.1:8080/livez').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"]
# As process 1, Node would ignore every signal without a handler: SIGTERM during a start, and the watchdog's SIGABRT.
ENTRYPOINT ["tini", "-s", "--", "node"]
CMD ["regional/bundle/main.js", "--config", "/etc/patina/patina.toml"]
