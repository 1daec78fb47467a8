# Runs the three parts of .ci/run side by side, and `npm test` also on the oldest supported Node.
name: Changes

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

concurrency:
  group: changes-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: ${{ matrix.command }} on Node ${{ matrix.node }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: node:${{ matrix.node }}-bookworm
      # Tests make network namespaces and mounts, and kill daemons whose workers an init process must reap.
      options: --privileged --init --shm-size=4g
    strategy:
      fail-fast: false
      matrix:
        command: [npm test, npm run test:core, npm run check]
        node: [24]
        include:
          - { command: npm test, node: 20 }
    steps:
      - uses: actions/checkout@v5
        with:
          # The releases are built from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/set-up
      - run: ${{ matrix.command }}
