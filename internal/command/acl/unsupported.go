package acl

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// unsupportedNames are the commands and categories of Sentinel and of later versions of Redis and Valkey. A
// rule may name them and those in spec.Missing, so that the ACL files of those servers load. Any other
// unknown name is an error: a misspelled "-flushal" must not leave FLUSHALL allowed.
var unsupportedNames = strings.Fields(`
	@array @cms @cuckoo @graph @tdigest @timeseries @topk @vectorset
	client|import-source clusterscan commandlog hotkeys sentinel sflush trimslots
	backup blmovem himport increx lmovem sdiffcard sunioncard
	cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations cluster|migrateslots cluster|migration
	cluster|syncslots
	arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop
	arring arscan arseek arset
	vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim`)

// isUnsupported reports whether name, in lower case, is a command, subcommand or category that only other
// servers have. The commands of Redis modules have a dot in their names.
func isUnsupported(name string) bool {
	parent, _, _ := strings.Cut(name, "|")
	listed := func(name string) bool {
		return slices.Contains(unsupportedNames, name) || spec.MissingReason(name) != ""
	}
	return listed(name) || listed(parent) || strings.Contains(parent, ".") && !strings.HasPrefix(parent, "@")
}
