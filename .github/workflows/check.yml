# The quick check for pull requests and forks. `.ci/run` also runs the slow tier, but needs root and many programs.
name: Check

on: [push, pull_request]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        # No Mac has run this job yet.
        os: [ubuntu-26.04, macos-26]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    env:
      # The S3 client would otherwise ask the cloud's metadata address for credentials.
      AWS_ACCESS_KEY_ID: dummy
      AWS_SECRET_ACCESS_KEY: dummy
      AWS_EC2_METADATA_DISABLED: "true"
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      # Both commands install and build what they need.
      - run: npm run check
        if: ${{ runner.os == 'Linux' }}
      - run: npm test
        if: ${{ !cancelled() }}
