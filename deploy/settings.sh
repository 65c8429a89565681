#!/usr/bin/env bash
# Warns about variables that Compose would silently ignore, and about those set only in the calling shell, which
# the next start will not have. deploy/compose runs it before `up`.
set -euo pipefail
cd "$(dirname "$0")/.."

known=$(grep -ohE '\bDS_[A-Z0-9_]+' docker-compose*.yml deploy/three-routers.yml deploy/ports/{tls,sentinel/on,ops/bind}/ports.yml | sort -u)
kept=$(LC_ALL=C sed -nE -e $'1s/^\xef\xbb\xbf//' -e 's/^[[:space:]]*(export[[:space:]]+)?(DS_[A-Za-z0-9_]+).*/\2/p' .env 2>/dev/null || true)

# Suggests the known name with the smallest edit distance, if that is at most a third of the name's length.
nearest() {
	awk -v name="$1" '{
		for (j = 0; j <= length($0); j++) cost[j] = j
		for (i = 1; i <= length(name); i++) {
			before = cost[0]; cost[0] = i
			for (j = 1; j <= length($0); j++) {
				least = before + (substr(name, i, 1) != substr($0, j, 1)); before = cost[j]
				if (cost[j] + 1 < least) least = cost[j] + 1
				if (cost[j - 1] + 1 < least) least = cost[j - 1] + 1
				cost[j] = least
			}
		}
		if (NR == 1 || least < best) { best = least; found = $0 }
	} END { if (best <= length(name) / 3) print ": did you mean " found "?" }' <<<"$known"
}

for name in $(printf '%s\n' $kept $(compgen -e DS_ || true) | sort -u); do
	if ! grep -qx "$name" <<<"$known"; then
		echo "$name is not a setting of docker-compose.yml$(nearest "$name")" >&2
	elif ! grep -qx "$name" <<<"$kept"; then
		echo "$name is set only in the shell and applies only to this start; add it to .env to keep it" >&2
	fi
done
