# This workflow belongs in .github/workflows.
on:
  pull_request:
    types: [opened, reopened, synchronize, closed]
permissions:
  contents: read
# This line keeps a slow deployment from bringing back a preview that was just removed.
concurrency: preview-${{ github.event.number }}
jobs:
  preview:
    # Forks and Dependabot get no secrets.
    if: github.event.pull_request.head.repo.full_name == github.repository && github.event.pull_request.user.login != 'dependabot[bot]'
    runs-on: [self-hosted, linux]
    env:
      DEPLOY_TOKEN: ${{ secrets.PREVIEW_TOKEN }}
      PR: ${{ github.event.number }}
    steps:
      - uses: actions/checkout@v5
      - if: github.event.action != 'closed'
        run: sh ci/preview.sh
      - if: github.event.action == 'closed'
        run: sh ci/remove-preview.sh
