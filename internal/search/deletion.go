package search

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// transactionKeys is the number of keys in one transaction.
const transactionKeys = 128

// deleteScript deletes those of its keys that have the type in ARGV[1], because a listed key may have become
// something else meanwhile. It passes on the store's errors unchanged.
const deleteScript = `for _, key in ipairs(KEYS) do
	local reply = redis.pcall('TYPE', key)
	if reply.ok == ARGV[1] then reply = redis.pcall('DEL', key) end
	if type(reply) == 'table' and reply.err then return reply end
end
return 0`

// deletion is the option DD of FT.DROPINDEX. It works from a listing, because the index may have no rows.
type deletion struct {
	*request
	x     *index
	begun bool // some documents are deleted
}

func (r *request) deleteDocuments(name string, x *index) error {
	if x.invalid != nil {
		return x.invalid
	}
	r.refreshRows(name)
	d := deletion{request: r, x: x}
	err := d.run()
	if err != nil && d.begun { // the store's text would claim that nothing was done
		code := respcodec.Refusal(err.Error()).Code()
		return fmt.Errorf("%s some documents are deleted, and the index still exists; repeat the command. The cause: %w", code, err)
	}
	return err
}

// refreshRows waits until the rows know the latest indexing failures. It gives up on an index that can't answer,
// which must be droppable too.
func (r *request) refreshRows(name string) {
	defer r.addDemand(name)()
	if v, err := r.openView(name, errUnknownIndex); err == nil {
		v.close()
	}
	r.resetTimeouts()
}

func (d *deletion) run() error {
	l := newListing(d.call.Context, d.store, d.x.definition)
	defer l.close()
	for {
		entries, err := l.next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			err = d.pauseAfter(err)
		default:
			err = d.deleteKeys(d.selectIndexed(entries))
		}
		if err != nil {
			return err
		}
	}
}

// selectIndexed omits the indexing failures, as far as the index has rows. As in Redis, they are not its documents.
// A damaged or oversized document is one, because Redis would index it.
func (d *deletion) selectIndexed(entries []entry) []string {
	d.x.rowsMu.RLock()
	defer d.x.rowsMu.RUnlock()
	return slices.DeleteFunc(listKeys(entries), func(key string) bool {
		return d.x.rows != nil && d.x.rows.Failed(key) && !d.x.rows.IsMissing(key)
	})
}

func (d *deletion) deleteKeys(all []string) error {
	typeName := "hash"
	if d.x.definition.Accepts(kv.Head{Kind: kv.Live, Type: kv.TypeJSON}) {
		typeName = "ReJSON-RL"
	}
	for keys := range slices.Chunk(all, transactionKeys) {
		words := slices.Concat([]string{"EVAL", deleteScript, strconv.Itoa(len(keys))}, keys, []string{typeName})
		if _, err := d.write(words...); err != nil {
			return err
		}
		d.begun = true
		d.resetTimeouts()
	}
	return nil
}
