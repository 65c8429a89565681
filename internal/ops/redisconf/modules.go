package redisconf

import (
	"errors"
	"fmt"
	"path"
	"strings"
)

// bundledModules has the commands of each module that Redis 8 loads whether or not it is used. The import
// refuses data that needs one. Any other module may restrict access, so it prevents the start.
var bundledModules = map[string]string{
	"redisbloom.so": "BF.*, CF.*, CMS.*, TDIGEST.* and TOPK.*", "redisearch.so": "FT.*", "rejson.so": "JSON.*", "redistimeseries.so": "TS.*",
}

func loadsBundledModule(d Directive) bool {
	return d.Name == "loadmodule" && len(d.Args) > 0 && bundledModules[path.Base(d.Args[0])] != ""
}

func (t *Translation) skipBundledModule(d Directive) error {
	if strings.Contains(strings.ToLower(strings.Join(d.Args[1:], " ")), "requirepass") {
		return errors.New("requirepass is among the module's arguments: put it on a line of its own")
	}
	file := path.Base(d.Args[0])
	t.Notes = append(t.Notes, fmt.Sprintf("%s: %s is not loaded: the store lacks the commands %s", d.origin(), file, bundledModules[file]))
	return nil
}
