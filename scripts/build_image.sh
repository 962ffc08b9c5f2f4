#!/bin/sh
# Builds the container image "gossip-raft" from the current build: scripts/build_image.sh [BASE]
# BASE is an image with Node.js and glibc, or "local" to make one from this machine's Node.js.
# The default is node:26-slim, or "local" if that cannot be pulled.
#
#   RAFT_ENGINE  docker or podman (default: the first that works)
set -eu
. "$(dirname "$0")/common.sh"
cd "$root"
if [ -z "$engine" ]; then
  echo 'build_image.sh: no container engine is available; install Docker or Podman' >&2
  exit 1
fi
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

base=${1:-docker.io/library/node:26-slim}
if [ $# = 0 ] && ! "$engine" image inspect "$base" > /dev/null 2>&1 &&
  ! timeout 120 "$engine" pull "$base"; then
  echo 'Cannot pull the base image: building one from the local Node.js installation.'
  base=local
fi

platform=linux-$(node -p process.arch)-glibc
if [ "$base" = local ]; then
  base=localhost/$image-base
  platform=
  node=$(node -p process.execPath)
  mkdir -p "$work/base/usr/bin" "$work/base/bin"
  mkdir -m 1777 "$work/base/tmp"
  cp "$node" "$work/base/usr/bin/node"
  # The watchdog of the services runs in a shell.
  cp /bin/sh "$work/base/bin/sh"
  # koffi, which locks files, is a native addon and needs its shared libraries too.
  ldd "$node" /bin/sh node_modules/@koromix/*/linux_*/*.node 2> /dev/null | grep -o '[[:space:]]/[^ ]*' |
    while read -r library; do
      # Some of the installed addons are built for other platforms.
      [ -f "$library" ] || continue
      # Some builds, such as conda-forge's, find their libraries relative to the program.
      case $library in
        "${node%/*}"/*) target=$work/base/usr/bin/${library#"${node%/*}"/} ;;
        *) target=$work/base$library ;;
      esac
      mkdir -p "$(dirname "$target")"
      cp -L "$library" "$target"
    done
  tar -C "$work/base" -c . | "$engine" import - "$base"
fi

mkdir -p "$work/context/app" "$work/context/data"
node scripts/deploy/pack.js "$work/app.tar.gz" "$platform"
tar -xzf "$work/app.tar.gz" -C "$work/context/app"
chmod -R a+rX "$work/context"
"$engine" build --network none --build-arg "BASE=$base" \
  --tag "$image" --file scripts/Containerfile "$work/context"
