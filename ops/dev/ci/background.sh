#!/usr/bin/env bash
# The part of CI that only computes. It runs beside the other tests, at the lowest priority.
status=0
node ops/dev/check.mjs || status=$?
npm run test:slow -- --project 'cpu*' || status=$?
exit $status
