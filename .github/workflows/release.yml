name: release

on:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "parts=$(.ci/run --list release)" >> "$GITHUB_OUTPUT"

  part:
    needs: list
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    uses: ./.github/workflows/part.yml
    with:
      part: ${{ matrix.part }}

  # Users cannot update a package whose version is pinned, so a release must have no known advisory.
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm audit --omit=dev --package-lock-only

  pinned-server:
    name: pinned nats-server, ${{ matrix.system }}
    runs-on: ${{ matrix.system }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - name: Set up beside an outdated server, so that no package manager is used
        run: |
          printf '#!/bin/sh\necho nats-server: v2.9.10\n' > "$RUNNER_TEMP/nats-server"
          chmod 755 "$RUNNER_TEMP/nats-server"
          PATH="$RUNNER_TEMP:$PATH" XDG_DATA_HOME="$RUNNER_TEMP" npm run setup
      - run: npm test -- examples/readme.test
        env:
          CARILLON_NATS_SERVER: ${{ runner.temp }}/carillon/bin/nats-server

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build --file deploy/compose/Dockerfile --tag carillon .
      - name: Store and read a value
        run: |
          docker run --detach --name carillon --network host --read-only --tmpfs /tmp --cap-drop ALL carillon
          curl --fail --retry 60 --retry-delay 1 --retry-all-errors 'http://127.0.0.1:7070/healthz?ready'
          curl --fail --request PUT --json '{"value":"ding"}' http://127.0.0.1:7070/api/v1/store/bell
          docker exec carillon carillon get bell | grep ding
      - if: failure()
        run: docker logs carillon
