#!/bin/sh
# Prepares the checkout, and runs Node with these arguments. It uses the Node.js that the packages contain, and so does
# every program that finds `node` on the PATH. With PATINA_TEST_NODE=own, it uses the Node.js that is already there.
set -eu
dev=$(dirname "$0")
bin=$(node "$dev/release/node-bin.mjs" "${PATINA_TEST_NODE:-packaged}")
PATH=${bin:+$bin:}$PATH
# The proof runner would report the variable as one that has no effect.
unset PATINA_TEST_NODE
node "$dev/ready.mjs"
exec node "$@"
