#!/usr/bin/env bash
# Compiles tools/dev as the first of $1 steps. That program reports the progress of the others, in the same format.
set -euo pipefail
steps=$1 interval=20 next=0

go -C "$(dirname "$0")" list -export -deps -f '{{""}}' . 2>&1 | while true; do
	if ((SECONDS >= next)); then
		printf '[1/%d %d:%02d] compiling the launcher\n' "$steps" $((SECONDS / 60)) $((SECONDS % 60))
		next=$((SECONDS + interval))
	fi

	status=0
	IFS= read -r -t 1 line || status=$?
	if ((status == 1)); then # the end of the output, as opposed to a timeout
		break
	fi
	if [[ -n $line && $line != "go: downloading "* ]]; then
		echo "$line" >&2
	fi
done
