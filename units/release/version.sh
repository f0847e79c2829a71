#!/usr/bin/env bash
# Prints the version of the current commit. That is its tag. Without a tag, the version has the time and
# the id of the commit. dpkg and rpm sort it after the last tag and earlier commits, and before the next tag.
set -euo pipefail
git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null && exit
commit=$(TZ=UTC git log -1 --abbrev=12 --date=format-local:%Y%m%d%H%M%S --format=%cd.g%h)
last=$(git describe --tags --abbrev=0 --match 'v[0-9]*' 2>/dev/null || echo v0.0.0)
case $last in
*-*) echo "$last.0.$commit" ;;
*) echo "${last%.*}.$((${last##*.} + 1))-0.$commit" ;;
esac
