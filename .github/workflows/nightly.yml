name: nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  part:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [soak, seeds, ring-changes, all-frameworks]
    uses: ./.github/workflows/part.yml
    with:
      part: ${{ matrix.part }}
