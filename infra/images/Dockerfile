# syntax=docker/dockerfile:1
#
# One image for both tiers; the command selects the tier. Build it in the repository's root:
# `docker build -f infra/images/Dockerfile -t patina .`

FROM node:24-bookworm-slim AS build
WORKDIR /source
COPY . .
RUN npm pack && npm install --global --prefix /installed --ignore-scripts --no-audit --no-fund ./patina-*.tgz

FROM node:24-bookworm-slim
LABEL org.opencontainers.image.title="patina" \
  org.opencontainers.image.description="A two-tier, regionalized cluster control plane" \
  org.opencontainers.image.licenses="Apache-2.0"
ENV NODE_ENV=production
WORKDIR /app
COPY --from=build /installed/lib/node_modules/patina ./
RUN mkdir -p /var/lib/patina /var/lib/patina-checkpoints && chown node:node /var/lib/patina /var/lib/patina-checkpoints
USER node
VOLUME ["/var/lib/patina"]
EXPOSE 7946/tcp 7946/udp 8080/tcp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s --start-period=20s --retries=3 \
  CMD ["node", "-e", "fetch('http://127.0.0.1:8080/livez').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["node"]
CMD ["regional/bundle/main.js", "--config", "/etc/patina/patina.toml"]
