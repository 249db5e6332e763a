# .gitlab-ci.yml includes this file.
preview:
  image: buildpack-deps:trixie
  resource_group: preview-$CI_MERGE_REQUEST_IID
  environment:
    name: preview/$CI_MERGE_REQUEST_IID
    on_stop: remove-preview
  rules:
    - if: $CI_MERGE_REQUEST_IID
  script:
    - DEPLOY_TOKEN=$PREVIEW_TOKEN PR=$CI_MERGE_REQUEST_IID sh ci/preview.sh
remove-preview:
  image: buildpack-deps:trixie
  resource_group: preview-$CI_MERGE_REQUEST_IID
  environment:
    name: preview/$CI_MERGE_REQUEST_IID
    action: stop
  rules:
    - if: $CI_MERGE_REQUEST_IID
      when: manual
      allow_failure: true
  script:
    - DEPLOY_TOKEN=$PREVIEW_TOKEN PR=$CI_MERGE_REQUEST_IID sh ci/remove-preview.sh
