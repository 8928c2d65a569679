#!/usr/bin/env bash
# Compiles the broker of an older version from the repository's history. The suite
# upgrades a cluster of it (scenario 6.1). Does nothing when it is there already;
# removes the file where the history does not go back that far, and succeeds.
#
# usage: docker/old-broker.sh FILE        GOOS and GOARCH as for go build; OLD=aa30b56 for another version
set -euo pipefail
cd "$(dirname "$0")/.."
. docker/common.sh

commit=${OLD:-7c5aedd}
file=$1
[ "$(cat "$file.commit" 2>/dev/null)" != "$commit" ] || exit 0

mkdir -p "$(dirname "$file")"
rm -f "$file" "$file.commit"
source=$(mktemp -d .build/old-source.XXXXXX)
trap 'rm -rf "$source"' EXIT
# The checkout may belong to somebody else, as CI's often do.
if ! git -c safe.directory="$PWD" archive "$commit" go.mod go.sum broker 2>/dev/null | tar x -C "$source" 2>/dev/null; then
  say "the repository's history does not have $commit (a shallow clone?): no cluster of it will be upgraded"
  exit 0
fi
say "compiling the broker of $commit, for upgrades"
out=$PWD/$file
(cd "$source" && CGO_ENABLED=0 go build -buildvcs=false -trimpath -tags nethttpomithttp2 -ldflags "-s -w -X main.version=$commit" -o "$out" ./broker)
echo "$commit" >"$file.commit"
