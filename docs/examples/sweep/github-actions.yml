# Runs 20,000 new seeds every night on four runners. Copy it to .github/workflows/ in a clone of Highwater.
name: simulation
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  sweep:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make build
      - run: >-
          bin/highwater sim sweep --seeds "random:20000@$GITHUB_RUN_ID" --for 30m --min-seeds 500
          --shard ${{ matrix.shard }}/${{ strategy.job-total }}
          --results out/shard-${{ matrix.shard }}.json --keep out/failures
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: shard-${{ matrix.shard }}
          path: out/
          overwrite: true
  merge:
    needs: sweep
    if: ${{ !cancelled() }}
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make build
      - uses: actions/download-artifact@v5
        with:
          pattern: shard-*
          merge-multiple: true
          path: out
      - run: bin/highwater sim merge out/shard-*.json --junit out/junit.xml --report out/report.md
      - run: if [ -s out/report.md ]; then cat out/report.md >>"$GITHUB_STEP_SUMMARY"; fi
        if: always()
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: sweep
          path: out/
          overwrite: true
