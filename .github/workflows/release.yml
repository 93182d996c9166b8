# docs/internals/releasing.md lists the secret, the variable and the settings that this needs.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  tests:
    uses: ./.github/workflows/ci.yml

  # The apt repository keeps the previous release, so that hosts can go back.
  previous:
    runs-on: ubuntu-latest
    outputs:
      tag: ${{ steps.download.outputs.tag }}
    steps:
      - id: download
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          tag=$(gh release list --exclude-drafts --exclude-pre-releases --limit 1 --json tagName --jq '.[].tagName')
          echo "tag=$tag" >>"$GITHUB_OUTPUT"
          [ -z "$tag" ] || gh release download "$tag" --dir previous --pattern '*.deb' --pattern 'SHA256SUMS*'
      - if: steps.download.outputs.tag
        uses: actions/upload-artifact@v4
        with:
          name: previous
          path: previous

  build:
    needs: [tests, previous]
    runs-on: ubuntu-latest
    container: golang:1.26-bookworm
    steps:
      - uses: actions/checkout@v4
      - name: Check the tag
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          test "$GITHUB_REF_NAME" = "v$(scripts/version --number)"
      - if: needs.previous.outputs.tag
        uses: actions/download-artifact@v4
        with:
          name: previous
          path: bin/previous
      - name: Build and sign
        env:
          SECRET_KEY: ${{ secrets.RELEASE_SIGNING_KEY }}
          MAINTAINER: ${{ vars.MAINTAINER }}
        run: |
          scripts/install-deps release
          printenv SECRET_KEY | gpg --batch --import
          unset SECRET_KEY
          if [ -d bin/previous ]; then # sign again only what this key has signed before
            gpg --verify bin/previous/SHA256SUMS.asc bin/previous/SHA256SUMS
            (cd bin/previous && for deb in *.deb; do grep -Fx "$(sha256sum "$deb")" SHA256SUMS || exit; done)
            export EARLIER=bin/previous
          fi
          make release SIGNING_KEY="$(gpg --list-secret-keys --with-colons | awk -F : '$1 == "fpr" { print $10; exit }')"
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: bin/release

  # A job of its own keeps the signing key away from the site's tools.
  site:
    needs: build
    runs-on: ubuntu-latest
    container: golang:1.26-bookworm
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: make site
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: bin/release
      - run: mv bin/release/apt bin/site/apt
      - uses: actions/upload-pages-artifact@v3
        with:
          path: bin/site

  publish:
    needs: site
    runs-on: ubuntu-latest
    environment: github-pages
    permissions:
      contents: write
      pages: write
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - name: Publish the packages
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          rm -r apt
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "dnet ${GITHUB_REF_NAME#v}" --notes-file NOTES.md ./*
      - uses: actions/deploy-pages@v4
