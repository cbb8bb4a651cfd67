#!/usr/bin/env bash
# Runs in an unpacked archive, with a network of its own. One agent takes a row, keeps it over a restart, and serves it.
set -euxo pipefail
# The command's timeouts are too short for an emulated processor, so curl asks the agent.
ask() { curl --silent --show-error --fail-with-body --noproxy '*' "http://127.0.0.1:8080/$1" "${@:2}"; }
start() {
  bin/patina agent --config agent.toml &
  agent=$!
  until ask readyz; do kill -0 $agent; sleep 2; done
}

[[ $(./node -p process.arch) == arm64 ]]
cat >agent.toml <<EOF
node_dir = "$PWD/data/node"
cluster = { name = "iad" }
gossip = { address = "127.0.0.1:7946", insecure = true }
api = { address = "127.0.0.1:8080" }
global = { standalone = true }
query = { deadline_ms = 300000 }
EOF
start
ask v1/transactions --json '[["INSERT INTO machines (id, app, state, address) VALUES (?, ?, ?, ?)", ["kept", "hello", "started", "10.0.0.7:80"]]]'
kill $agent && wait $agent
start
ask v1/queries --json '"SELECT id FROM machines"' | grep kept
ask v1/apps/hello/endpoints | grep 10.0.0.7
kill $agent && wait $agent
