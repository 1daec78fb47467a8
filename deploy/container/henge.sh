#!/bin/sh
# The image's `henge` command. Linux drops a signal to process 1 unless that handles it, and Node handles none while it
# loads. So tini takes that place, and passes signals on. It also reaps the workers of a node that was killed.
main="${0%/*}/../bin/henge"
if [ $$ = 1 ] && command -v tini >/dev/null; then exec tini -- "$main" "$@"; fi
exec "$main" "$@"
