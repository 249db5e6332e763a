# .gitlab-ci.yml includes this file.
deploy:
  image: buildpack-deps:trixie
  environment: production
  resource_group: production
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  script:
    - sh ci/deploy.sh
