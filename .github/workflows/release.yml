# Publishes a tag that `npm run release` made, when the owner pushes it.
# docs/internals/publishing.md says what the repository, npm and the image's registry need first.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  check:
    uses: ./.github/workflows/check.yml

  publish:
    needs: [ci, check]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    environment: release
    permissions:
      contents: write # for the release that has the archives
      id-token: write # npm takes it in place of a token, and signs the provenance with it
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Check the tag and the settings
        id: release
        run: |
          version="$(node -p 'require("./package.json").version')"
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "The tag is $GITHUB_REF_NAME, and package.json has $version"; exit 1; }
          [ "$(node -p 'Boolean(require("./package.json").repository)')" = true ] || { echo 'Provenance needs "repository" in package.json'; exit 1; }
          [ -n "$IMAGE" ] || { echo 'The environment release has no variable IMAGE'; exit 1; }
          # A prerelease must not become what users get by default.
          case "$version" in *-*) channel=next ;; *) channel=latest ;; esac
          printf 'version=%s\nregistry=%s\nchannel=%s\n' "$version" "${IMAGE%%/*}" "$channel" >>"$GITHUB_OUTPUT"
      - run: npm pack && npm run check:client-package && npm pack ./dist-client && npm run package
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - uses: docker/login-action@v4
        with:
          registry: ${{ steps.release.outputs.registry }}
          username: ${{ vars.IMAGE_USER }}
          password: ${{ secrets.IMAGE_TOKEN }}
      # Nothing is published unless the image builds. The push below reuses this build.
      - uses: docker/build-push-action@v7
        with:
          context: .
          file: docker/Dockerfile
          platforms: linux/amd64,linux/arm64
      # npm accepts a version only once, so a repeated run skips a package that is there.
      - name: Publish to npm
        run: |
          for name in rookery-client rookery; do
            [ -n "$(npm view "$name@$VERSION" version 2>/dev/null)" ] || npm publish "./$name-$VERSION.tgz" --provenance --access public --tag "$CHANNEL"
          done
        env:
          VERSION: ${{ steps.release.outputs.version }}
          CHANNEL: ${{ steps.release.outputs.channel }}
      - uses: docker/build-push-action@v7
        with:
          context: .
          file: docker/Dockerfile
          platforms: linux/amd64,linux/arm64
          push: true
          tags: ${{ env.IMAGE }}:${{ steps.release.outputs.version }},${{ env.IMAGE }}:${{ steps.release.outputs.channel }}
      # The release stays a draft until it has its archives, because an immutable release takes no more files.
      - name: Publish the archives for rookery deploy
        run: |
          gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1 || gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes 'See CHANGELOG.md'
          gh release upload "$GITHUB_REF_NAME" dist-archives/*.tgz --clobber
          gh release edit "$GITHUB_REF_NAME" --draft=false --prerelease="$IS_PRERELEASE"
        env:
          IS_PRERELEASE: ${{ steps.release.outputs.channel == 'next' }}
          GH_TOKEN: ${{ github.token }}
