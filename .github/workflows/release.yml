# Publishes a tag that `npm run release` made, when the owner pushes it.
# The environment `release` needs the variables IMAGE (REGISTRY/OWNER/NAME) and IMAGE_USER, and the secrets IMAGE_TOKEN and NPM_TOKEN.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  publish:
    needs: ci
    runs-on: ubuntu-latest
    timeout-minutes: 60
    environment: release
    permissions:
      contents: read
      id-token: write # npm signs the provenance with it
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - name: Check the tag and the settings
        id: release
        run: |
          version="$(node -p 'require("./package.json").version')"
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "The tag is $GITHUB_REF_NAME, and package.json has $version"; exit 1; }
          [ "$(npm pkg get repository)" != '{}' ] || { echo 'Provenance needs "repository" in package.json'; exit 1; }
          [ -n "$IMAGE" ] || { echo 'The environment release has no variable IMAGE'; exit 1; }
          printf 'version=%s\nregistry=%s\n' "$version" "${IMAGE%%/*}" >>"$GITHUB_OUTPUT"
      - run: npm pack
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ${{ steps.release.outputs.registry }}
          username: ${{ vars.IMAGE_USER }}
          password: ${{ secrets.IMAGE_TOKEN }}
      - uses: docker/build-push-action@v6
        with:
          context: .
          file: docker/Dockerfile
          platforms: linux/amd64,linux/arm64
          push: true
          tags: ${{ env.IMAGE }}:${{ steps.release.outputs.version }},${{ env.IMAGE }}:latest
      # Last, because npm accepts a version only once.
      - name: Publish to npm
        run: |
          registry="$(npm config get registry)"
          npm config set "${registry#https:}:_authToken" "$NPM_TOKEN"
          npm publish ./rookery-*.tgz --provenance --access public
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
