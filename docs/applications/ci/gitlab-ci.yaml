# Part of .gitlab-ci.yml: failures in the merge request's test report, the HTML report as an artifact, failures of before tried first.
kchaos:
  image: python:3.12
  timeout: 30 minutes
  script:
    - pip install ./kchaos-*.whl
    - kchaos run k8s/ -o html,junit,json --out kchaos-out
  cache:
    key: kchaos-corpus
    paths: [kchaos-corpus/]
    when: always
  artifacts:
    when: always
    paths: [kchaos-out/]
    reports:
      junit: kchaos-out/junit.xml
