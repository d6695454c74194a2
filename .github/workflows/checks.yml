name: checks

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: checks-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  part:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [lint, frameworks, chaos, units, clusters, simulations, current-nats]
    uses: ./.github/workflows/part.yml
    with:
      part: ${{ matrix.part }}
