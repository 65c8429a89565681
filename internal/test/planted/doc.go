// Package planted owns the bugs that are put in on purpose, to see whether the tests catch them.
//
// Each breaks a rule (rules.go). The code does not know of them: bugs.patch puts a switch for each
// into a build of its own (overlay.sh). The campaign must catch each of them within 2,000 seeds
// (internal/test/sim/campaign, make planted). Those of Moving are for histories of their own (internal/test/sim).
//
// One of them by hand, in a campaign or in one seed:
//
//	overlay=$(internal/test/planted/overlay.sh)
//	go run -overlay "$overlay" ./internal/test/sim/run -bug ApplyOlder [-seed 2]
//
// overlay.sh makes .planted, a git repository that has the code as its commit, and the bugs as its diff.
// When somebody changes a line that has a switch, go test ./internal/test/planted fails, and the script leaves
// git's marks of the conflict there. Mend it, and write the patch anew:
//
//	git -C .planted add . && git -C .planted diff --cached --full-index -U1 >internal/test/planted/bugs.patch
//
// To plant another bug, list it in bugs.go, plant it in .planted, and do the same.
package planted
