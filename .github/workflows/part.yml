# Runs one part of .ci/run on three lines of Node. The other workflows call it.
name: part

on:
  workflow_call:
    inputs:
      part:
        type: string
        required: true

permissions:
  contents: read

jobs:
  run:
    name: Node ${{ matrix.node }}
    runs-on: ubuntu-24.04
    # These parts take their nats-server from Debian. An empty image means no container.
    container:
      image: ${{ contains(fromJSON('["current-nats", "nats-outages", "guest"]'), inputs.part) && 'buildpack-deps:trixie' || '' }}
      options: --init
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        node: [20, 24, 26]
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of earlier releases build them from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - name: Install micromamba, which installs Kubernetes
        if: ${{ !contains(fromJSON('["current-nats", "nats-outages", "guest"]'), inputs.part) }}
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run "$PART"
        env:
          PART: ${{ inputs.part }}
