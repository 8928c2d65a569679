name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # tags, for the version
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "17"
          cache: maven
      - uses: actions/setup-python@v5
        with:
          python-version: "3.12"
      - name: kcat
        run: sudo apt-get update -q && sudo apt-get install -y -q kcat
      - run: .ci/run
      - name: keep the suite's report
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: compat-out
          path: compat/out
          if-no-files-found: ignore
