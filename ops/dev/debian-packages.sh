#!/usr/bin/env bash
# Installs the Debian packages that building and testing use, and only those that are missing.
set -euo pipefail

packages=(python3 python3-venv gcc libc6-dev sqlite3 curl jq strace fiu-utils iproute2 nftables faketime bind9-dnsutils
  ceph-mon ceph-osd radosgw # a real S3, 130 MB
  vde-switch vde-wirefilter # delay packets without netem
  xz-utils                  # the recorded fleets of earlier releases
  e2fsprogs mount perl-base # ext4 images whose power is cut
  prometheus                # promtool
  haproxy caddy nginx-light # proxies that follow the DNS
  dnsmasq-base              # a resolver in front of Consul and Patina, and for Caddy
  musl-tools                # the resolver of Alpine containers
  podman runc busybox-static python3-consul # containers to register, and a client of Consul
  postgresql-client         # psql
  postgresql                # the answers that the PostgreSQL listener must give
  python3-psycopg libpostgresql-jdbc-java default-jdk-headless golang-go golang-github-jackc-pgx-v4-dev # its drivers
  acl                       # a store that is shared through default ACLs
  debootstrap               # the system of hosts that boot systemd
  zsh fish                  # shells that complete the command
  chromium libnss3-tools)   # a browser, and certutil for its authorities

missing=()
for package in "${packages[@]}"; do
  status=$(dpkg-query --show --showformat='${db:Status-Status}' "$package" 2>/dev/null || true)
  [[ $status == installed ]] || missing+=("$package")
done
[[ ${#missing[@]} -gt 0 ]] || exit 0

as_root=()
if [[ $(id -u) -ne 0 ]]; then
  command -v sudo >/dev/null || { echo "run as root, or install: ${missing[*]}" >&2; exit 1; }
  as_root=(sudo)
fi
echo "installing ${missing[*]}" >&2
"${as_root[@]}" apt-get update -qq
"${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "${missing[@]}" >/dev/null
