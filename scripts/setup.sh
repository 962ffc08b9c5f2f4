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

sh scripts/build_image.sh
echo "Built the image $image: run.sh will start containers."
