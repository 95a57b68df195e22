# .github/workflows/kchaos.yaml: findings on the lines of a pull request, the report as an artifact, failures of before tried first.
name: kchaos
"on":
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
  security-events: write # code scanning takes SARIF; in private repositories it has to be switched on
jobs:
  kchaos:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.12"
      - run: pip install ./kchaos-*.whl
      - uses: actions/cache@v4
        with:
          path: kchaos-corpus
          key: kchaos-corpus-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: kchaos-corpus-
      - run: kchaos run k8s/ -o html,junit,json,sarif,md --out kchaos-out
      - name: Summary
        if: ${{ !cancelled() && hashFiles('kchaos-out/report.md') != '' }}
        run: cat kchaos-out/report.md >> "$GITHUB_STEP_SUMMARY"
      - uses: github/codeql-action/upload-sarif@v3
        if: ${{ !cancelled() && hashFiles('kchaos-out/kchaos.sarif') != '' }}
        with:
          sarif_file: kchaos-out/kchaos.sarif
          category: kchaos
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: kchaos
          path: kchaos-out/
