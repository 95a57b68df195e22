- id: kchaos
  name: kchaos
  description: Rehearse the upgrade from the last commit to this one on a simulated cluster.
  language: python
  entry: kchaos run --from git:HEAD
  args: [--all, .]
  pass_filenames: false
  always_run: true # else a commit that only deletes files would not be checked
  stages: [pre-commit, manual]
  minimum_pre_commit_version: "3.2.0"
