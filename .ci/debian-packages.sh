# Installs programs from a newer Debian suite into a directory, through the mirror that apt uses. The
# system's packages and package lists stay as they are.
#
# The sourcing script gets the directory as its argument, and defines:
#   product, suite, packages
#   programs             the files to keep, as paths or patterns in the packages
#   stage_files          instead of `programs`, a function that fills `staged` from `unpacked`
#   is_installed DIR     whether DIR/bin has the product
keyring=/usr/share/keyrings/debian-archive-keyring.gpg

fail() {
  echo "$0: $1" >&2
  exit 1
}

[ $# = 1 ] && [ -n "$1" ] || fail 'expected one argument, the directory to create'
target=$(realpath --canonicalize-missing -- "$1")
if is_installed "$target" 2> /dev/null; then exit 0; fi
[ ! -e "$target" ] || fail "$target exists, but has no $product. Delete it, or pass another directory"
[ -r $keyring ] || fail "$keyring is missing. On a system other than Debian, put $product on the PATH yourself"

# The work directory is on the target's file system, so that the last step is an atomic rename.
mkdir -p "$(dirname "$target")"
work=$(mktemp --directory "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
cd "$work"
mkdir -p lists/partial cache sources staged/bin
# The hooks act on the system's files: Docker's image deletes the downloads of a running installation.
cat > apt.conf << END
#clear APT::Update;
Dir::Etc::SourceList "$work/sources.list";
Dir::Etc::SourceParts "$work/sources";
Dir::State::Lists "$work/lists";
Dir::Cache "$work/cache";
APT::Sandbox::User "$(id -un)";
END

# Another vendor's repository can have the same release name, but not Debian's signature.
update_lists() {
  release=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
  # shellcheck disable=SC2016
  for mirror in $(apt-get indextargets --no-release-info --format '$(REPO_URI)' \
    "Release: $release" 'Component: main' 'Identifier: Packages' | uniq); do
    echo "deb [signed-by=$keyring target=Packages] $mirror $suite main" > sources.list
    if apt-get -qq -c apt.conf update --error-on=any; then return; fi
  done
  fail "none of apt's sources for \"$release main\" serves Debian $suite. Check them and the network"
}

update_lists
# shellcheck disable=SC2086
apt-get -qq -c apt.conf download $packages
for package in ./*.deb; do dpkg-deb --extract "$package" unpacked; done
if [ -n "${programs:-}" ]; then
  # shellcheck disable=SC2086
  (cd unpacked && cp --dereference $programs ../staged/bin)
else
  stage_files
fi
is_installed staged || fail "expected $product from Debian $suite, but got: $(echo ./*.deb)"
# A concurrent run may have finished first.
mv --no-target-directory staged "$target" || is_installed "$target"
