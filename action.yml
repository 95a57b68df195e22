name: kchaos
description: Rehearse the upgrade that a pull request makes on a simulated cluster, and keep the report in one comment.
inputs:
  paths:
    description: Manifests, charts or kustomizations, separated by white space.
    default: .
  args:
    description: More options of `kchaos run`, separated by white space. Quotes have no meaning.
    default: ""
  comment:
    description: Whether to comment on the pull request.
    default: "true"
  key:
    description: Each key keeps a comment of its own, for several jobs.
    default: ""
  token:
    description: Writes the comment.
    default: ${{ github.token }}
runs:
  using: composite
  steps:
    - id: python
      uses: actions/setup-python@v5
      with:
        python-version: "3.12"
        update-environment: false
    - name: Install kchaos
      shell: bash
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
      run: |
        "$PYTHON" -m venv "$RUNNER_TEMP/kchaos"
        cd "$GITHUB_ACTION_PATH"
        "$RUNNER_TEMP/kchaos/bin/python" -m pip install --quiet -c constraints.txt '.[cel]'
    - name: Run kchaos
      id: run
      shell: bash
      env:
        PATHS: ${{ inputs.paths }}
        ARGS: ${{ inputs.args }}
      run: |
        base="origin/$GITHUB_BASE_REF"
        if [ -n "$GITHUB_BASE_REF" ] && [ "$(git rev-parse --is-shallow-repository)" = true ]; then
          both=(--quiet --no-tags origin "+refs/heads/$GITHUB_BASE_REF:refs/remotes/$base" "$(git rev-parse HEAD)")
          { git fetch --depth=50 "${both[@]}" && git merge-base "$base" HEAD; } > /dev/null ||
            git fetch --unshallow "${both[@]}" ||
            echo "::warning::kchaos could not fetch the base; check out with fetch-depth: 0"
        fi
        rm -f kchaos-out/report.md
        set -f # split the inputs into words, and leave globs to kchaos
        code=0
        "$RUNNER_TEMP/kchaos/bin/kchaos" run $PATHS ${GITHUB_BASE_REF:+--from "git:$base..."} $ARGS \
          -o html,junit,json,sarif,md --out kchaos-out || code=$?
        if [ ! -s kchaos-out/report.md ]; then # an earlier pass must not stay in the comment
          mkdir -p kchaos-out
          echo "kchaos ended with exit code $code and no report. The job's log says why." > kchaos-out/report.md
        fi
        cat kchaos-out/report.md >> "$GITHUB_STEP_SUMMARY"
        echo "code=$code" >> "$GITHUB_OUTPUT"
    - name: Comment, and give the verdict
      shell: bash
      env:
        CODE: ${{ steps.run.outputs.code }}
        COMMENT: ${{ inputs.comment }}
        KEY: ${{ inputs.key }}
        GITHUB_TOKEN: ${{ inputs.token }}
      run: |
        if [ -n "$GITHUB_BASE_REF" ] && [ "$COMMENT" = true ]; then
          said=$("$RUNNER_TEMP/kchaos/bin/kchaos" comment kchaos-out/report.md --key "$KEY" 2>&1) ||
            said="::warning::No comment, so see the job's summary: ${said#error: }"
          echo "$said"
        fi
        exit "$CODE"
