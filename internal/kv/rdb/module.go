package rdb

import (
	"fmt"
	"slices"
)

// ModuleType describes the skipped keys of one type of a module.
type ModuleType struct {
	Name    string // as TYPE returns it
	Keys    int64
	Example string // the first key, quoted, with its database
}

// maxModuleTypes bounds the report on a corrupt file. Redis 8 bundles about ten types.
const maxModuleTypes = 32

// decodeModuleType returns the name in the ID of a module's type: nine letters of six bits, which a version
// of ten bits follows.
func decodeModuleType(id uint64) string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var name [9]byte
	for i := range name {
		name[i] = letters[id>>(58-6*i)&63]
	}
	return string(name[:])
}

// skipModuleKey skips and counts a key that holds the value of a module.
func (d *Reader) skipModuleKey() {
	r := &d.record
	r.Key = d.readBytes(r.Key)
	r.Expiry = 0
	name := decodeModuleType(d.readCount())
	d.skipModule()
	if d.OnSkip != nil {
		d.OnSkip(r.DB, r.Key, name)
	}
	d.skipped.Keys["module's value"]++
	seen := d.skipped.ModuleTypes
	i := slices.IndexFunc(seen, func(t ModuleType) bool { return t.Name == name })
	if i >= 0 {
		seen[i].Keys++
	} else if len(seen) < maxModuleTypes {
		d.skipped.ModuleTypes = append(seen, ModuleType{name, 1, fmt.Sprintf("%.60q in database %d", r.Key, r.DB)})
	}
}
