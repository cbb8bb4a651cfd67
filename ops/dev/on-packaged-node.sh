#!/bin/sh
# Prepares the checkout, and runs Node with these arguments. It uses the Node.js that the packages contain, and so does
# every program that finds `node` on the PATH. With PATINA_TEST_NODE=own, it uses the Node.js that is already there.
set -eu
dev=$(dirname "$0")
PATH=$(node "$dev/release/node-bin.mjs" "${PATINA_TEST_NODE:-packaged}"):$PATH
# Agents would take the variable for one of their settings.
unset PATINA_TEST_NODE
node "$dev/ready.mjs"
exec node "$@"
