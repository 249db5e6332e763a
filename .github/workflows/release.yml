# A tag such as v1.2.3 gets a draft release with all packages. CONTRIBUTING.md has the steps around it.
name: Release

on:
  push:
    tags: ['v[0-9]*']

permissions:
  contents: read

concurrency: release-${{ github.ref }}

defaults:
  run:
    shell: bash

jobs:
  test:
    uses: ./.github/workflows/test.yml

  nightly:
    uses: ./.github/workflows/nightly.yml

  build:
    runs-on: ubuntu-24.04
    # The build takes etcd from the Debian mirror that apt uses.
    container: node:26-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: |
          version=$(node -p 'require("./package.json").version')
          if [[ $GITHUB_REF_NAME != "v$version" ]]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but package.json has $version."
            exit 1
          fi
      - name: Build the packages
        run: |
          git config --global --add safe.directory "$PWD"
          apt-get update
          npm run package -- --pinned
          "dist/packages/muster-${GITHUB_REF_NAME#v}-linux-x64" --version
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: dist/packages
          if-no-files-found: error

  # Only this job has the key and may write. It installs and runs no npm package.
  release:
    needs: [test, nightly, build]
    runs-on: ubuntu-24.04
    environment: release
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: packages
          path: dist/packages
      - name: Install apt-ftparchive
        run: |
          sudo apt-get update
          sudo apt-get install -y apt-utils
      - name: Sign the apt repository and the checksums
        working-directory: dist/packages
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: |
          GNUPGHOME=$(mktemp -d)
          export GNUPGHOME
          trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT
          gpg --batch --import <<<"${SIGNING_KEY:?add this secret to the environment release}"
          key=$(gpg --with-colons --list-secret-keys | awk -F: '$1 == "fpr" && !seen++ { print $10 }')
          ../../scripts/package apt --key "$key"
          cp apt/muster.asc .
          tar -cf "muster-${GITHUB_REF_NAME#v}-apt.tar" --owner=0 --group=0 --remove-files apt
          # GitHub would rename these files, and their checksums would not be found.
          shopt -s nullglob
          for file in *~*; do mv -- "$file" "${file//\~/.}"; done
          sha256sum muster* >SHA256SUMS
          gpg --batch --local-user "$key" --armor --detach-sign SHA256SUMS
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
          IS_PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          gh release create "$GITHUB_REF_NAME" dist/packages/* --draft --verify-tag \
            --prerelease="$IS_PRERELEASE" --title "muster ${GITHUB_REF_NAME#v}" \
            --notes "Read the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md) before you upgrade."
