# This workflow belongs in .github/workflows.
on:
  push:
    branches: [main]
permissions:
  contents: read
concurrency: production
jobs:
  deploy:
    runs-on: [self-hosted, linux]
    environment: production
    steps:
      - uses: actions/checkout@v5
      - run: sh ci/deploy.sh
        env:
          DEPLOY_TOKEN: ${{ secrets.DEPLOY_TOKEN }}
