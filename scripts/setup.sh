#!/bin/sh
# Installs dependencies, builds the project and, if Docker or Podman is available, builds an image.
set -eu
. "$(dirname "$0")/common.sh"
cd "$root"
npm ci
npm run --silent build
if [ -z "$engine" ]; then
  echo 'No container engine is available: run.sh will start processes.'
  exit 0
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Without a registry, build a base image from the local Node.js binary.
base=docker.io/library/node:20-slim
if ! "$engine" image inspect "$base" > /dev/null 2>&1 && ! timeout 120 "$engine" pull "$base"; then
  echo 'Cannot pull the base image: building one from the local Node.js installation.'
  base=$image-base
  node=$(node -p process.execPath)
  mkdir -p "$work/base/usr/bin" "$work/base/tmp"
  cp "$node" "$work/base/usr/bin/node"
  # libsql, which writes raft.db, is a native addon and needs its shared libraries too.
  ldd "$node" node_modules/@libsql/*/*.node | grep -o '[[:space:]]/[^ ]*' | while read -r library; do
    # Some of the installed addons are built for other platforms.
    [ -f "$library" ] || continue
    mkdir -p "$work/base$(dirname "$library")"
    cp -L "$library" "$work/base$library"
  done
  tar -C "$work/base" -c . | "$engine" import - "$base"
fi

mkdir -p "$work/app/dist"
cp -R package.json package-lock.json proto "$work/app"
cp dist/*.js dist/*.js.map "$work/app/dist"
(cd "$work/app" && npm ci --omit=dev --ignore-scripts --prefer-offline)
"$engine" build --build-arg "BASE=$base" --tag "$image" --file scripts/Containerfile "$work/app"
echo "Built the image $image: run.sh will start containers."
