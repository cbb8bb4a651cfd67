#!/bin/sh
# Creates the certificates and keys for compose.yaml in the given directory: a CA for each cluster, and a subdirectory
# for each agent. Existing files are kept, so the script is safe to run at every start.
set -eu

tls=$1

patina() {
  node ops/cli/bin/patina.js tls "$@"
}

# Usage: member CLUSTER ROLE AGENT
member() {
  authority=$tls/authority/$1
  [ -e "$authority/ca.crt" ] || patina ca "$authority" --region "$1"
  [ -e "$tls/$3/member.crt" ] || patina issue --ca "$authority" --role "$2" --out "$tls/$3"
  # Agents run as the user `node`, and no other user may read their keys.
  if [ "$(id -u)" = 0 ] && id node >/dev/null 2>&1; then chown -R node:node "$tls/$3"; fi
}

for region in iad fra; do
  for n in 1 2 3; do member "$region" regional "$region-$n"; done
done
for agent in global-1 global-2; do
  # Routers use the regions' CA certificates to verify which region a request comes from.
  mkdir -p "$tls/$agent/regions"
  for region in iad fra; do cp "$tls/authority/$region/ca.crt" "$tls/$agent/regions/$region.crt"; done
  member global global "$agent"
done
