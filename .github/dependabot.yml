# Proposes updates each week: the minor ones together, and each major one on its own.
version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    # A compromised release is usually withdrawn within days.
    cooldown:
      default-days: 7
    commit-message:
      prefix: deps
    groups:
      minor:
        update-types: [minor, patch]
    # docs/internals/dependencies.md says why these keep their major version.
    ignore:
      - dependency-name: '@types/node'
        update-types: ['version-update:semver-major']
      - dependency-name: cockatiel
        update-types: ['version-update:semver-major']
      - dependency-name: protobufjs
        update-types: ['version-update:semver-major']

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    commit-message:
      prefix: ci
    groups:
      actions:
        patterns: ['*']
