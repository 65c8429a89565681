package campaign

import (
	"fmt"
	"slices"
	"strings"
)

// faultClass is a row of the fault table in tables.md.
type faultClass string

// The classes of faults that the store must survive and that can be simulated.
const (
	rowKill          faultClass = "kill -9 of one server in the middle of a write, restart; each in turn; all at once"
	rowBuffer        faultClass = "all servers of a key down while writing (buffer), back in any order"
	rowRouter        faultClass = "router kill -9 with a non-empty table and buffer; router and servers together; everything down and up"
	rowPower         faultClass = "power loss: everything not synced is gone, at every sync"
	rowWiped         faultClass = "wiped volume, same number; volume of another number; old volume restored from a backup"
	rowPause         faultClass = "pause for less and for much more than every timeout, then resume"
	rowPartition     faultClass = "partition between router and server, one-way loss, flapping link, links clogged one by one and restored in random order"
	rowSlow          faultClass = "slow server: latency, bandwidth of a few KB/s, half-open, reset in the middle of a reply"
	rowFrames        faultClass = "frames lost, duplicated, reordered, delayed by minutes, corrupted"
	rowDisk          faultClass = "disk full then freed; sync error (never retried as if durable); 10 s stall; read error"
	rowTorn          faultClass = "torn last record; flipped bits on one replica, and in different places on every replica; truncated or missing files"
	rowClocks        faultClass = "clock jumps forward, backward, strobes; hours or years ahead; restart behind the last version issued"
	rowDelete        faultClass = "flush while replicas are down; expiry racing every fault above"
	rowJournal       faultClass = "the router's journal lost, or an older copy of it restored"
	rowSplitBrain    faultClass = "a paused router resumes beside its replacement"
	rowMembers       faultClass = "of three routers, the leader is killed, frozen, cut off from the others, in one direction, or from servers; another one leads beside it"
	rowMemberHealth  faultClass = "of three routers, any are paused; one has a hung, slow or full disk, a slow or one-way link, or a stuck core"
	rowMemberVolumes faultClass = "of three routers, one is wiped or restored from an older copy; two volumes are not mounted"
	rowClients       faultClass = "clients: vanish in the middle of a command, deep pipelines"
)

var faultClasses = []faultClass{
	rowKill, rowBuffer, rowRouter, rowPower, rowWiped, rowPause, rowPartition, rowSlow, rowFrames, rowDisk, rowTorn, rowClocks,
	rowJournal, rowSplitBrain, rowMembers, rowMemberHealth, rowMemberVolumes, rowDelete, rowClients,
}

// The targets of faults. A fault's name is unique for its target.
const (
	targetServer      = "server"
	targetDownServer  = "server that is down"
	targetRouter      = "router"
	targetMember      = "one of three routers"
	targetLink        = "link"
	targetClock       = "clock"
	targetClient      = "client"
	targetScenario    = "story"
	targetCollections = "story on collections"
)

// faultTables lists every kind of fault.
var faultTables = []struct {
	target string
	list   *[]faultSpec
}{
	{targetServer, &serverFaults}, {targetDownServer, &serverVolumeFaults}, {targetRouter, &routerFaults}, {targetRouter, &routerVolumeFaults},
	{targetMember, &memberFaults}, {targetLink, &networkFaults}, {targetClock, &clockFaults}, {targetClient, &clientFaults},
	{targetScenario, &scenarios}, {targetCollections, &collectionScenarios},
}

// FaultTable returns the Markdown table of the faults in each class, and the classes that have none.
func FaultTable() (lines []string, missing []string) {
	lines = []string{"| fault | injected by (`internal/test/sim/campaign/faults_*.go`) |", "|---|---|"}
	for _, w := range faultClasses {
		var by []string
		for _, t := range faultTables {
			for _, m := range *t.list {
				if slices.Contains(m.classes, w) {
					by = append(by, fmt.Sprintf("%s: %s", t.target, m.name))
				}
			}
		}
		if len(by) == 0 {
			missing = append(missing, string(w))
		}
		lines = append(lines, fmt.Sprintf("| %s | %s |", w, strings.Join(by, "; ")))
	}
	return lines, missing
}
