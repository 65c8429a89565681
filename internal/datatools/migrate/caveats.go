package migrate

import (
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// listCaveats returns the limits of the plan's method that apply to the source's version and types.
func (p *Plan) listCaveats() []string {
	scans := p.ScanReason != ""
	major, _, _ := strings.Cut(p.Version, ".") // empty before Redis 6, which lacks HELLO
	collections := p.Types["hash"]+p.Types["list"]+p.Types["set"]+p.Types["zset"]+p.Types["stream"] > 0
	found := []string{}
	add := func(applies bool, text string) {
		if applies {
			found = append(found, text)
		}
	}
	add(!scans, "dsctl is a replica of the source, with port 0, and counts toward WAIT and min-replicas-to-write")
	add(!scans, "until the cutover, the store has a few keys named dsctl-loading:*, and a TTL below ten minutes is "+
		"a day longer. After kill -9 of dsctl it stays too long")
	add(!scans, "a transaction or script of the source stays atomic up to 10,000 writes or 16 MiB")
	add(!scans, "pass --scan if clients write under a name from rename-command, or scripts call redis.set_repl: "+
		"the copy can miss such writes")
	add(!scans && collections, "if clients update collections above 4 KiB in place, stop them for the cutover: "+
		"the copy can overwrite their writes in the store")
	add(!scans && respclient.ToInt(major) < 7, "Redis 6 and earlier replicate the EX or PX of a SET as a duration, so such a key "+
		"expires later by the time that the command waited in the source")
	add(!scans && strings.HasPrefix(p.Version, "7.4.") && p.Types["hash"] > 0,
		"Redis 7.4 replicates HINCRBYFLOAT as HSET, which removes the field's expiry in the store; --verify reports that")
	add(scans && collections, "each change copies the whole key, so a large, busy collection raises the lag of all keys")
	add(scans && p.Types["list"] > 0, "a busy list of more than 200,000 elements or 16 MiB is copied only once its "+
		"producers and consumers stop, unless the source is a DistributedStorage")
	add(scans && p.Types["stream"] > 0, "Redis does not report changes of consumer groups, so all streams are read "+
		"again every five seconds or more, and at the cutover")
	return found
}
