package transfer

import (
	"bytes"
	"fmt"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// This file backs up and restores function libraries.

// lacksFunctions reports whether err is the reply of a release that has no functions.
func lacksFunctions(err error) bool {
	return hasErrorPrefix(err, "ERR unknown command") || hasErrorPrefix(err, "ERR unknown subcommand")
}

// readLibraries replaces the spool's libraries with those of the store.
func (r *snapshotReader) readLibraries() error {
	if r.skipsLibraries {
		return nil
	}
	reply, err := r.client.Call("FUNCTION", "DUMP")
	if hasErrorPrefix(err, "NOPERM") {
		r.Note(fmt.Sprintf("the backup has no function libraries, for which the user needs +function|dump: %v", err))
	}
	if r.skipsLibraries = hasErrorPrefix(err, "NOPERM") || lacksFunctions(err); r.skipsLibraries {
		return nil
	} else if err != nil {
		return err
	}
	if r.libraries, err = rdb.DecodeLibraries([]byte(reply.Text), rdb.MaxStringBytes); err != nil {
		return fmt.Errorf("the reply to FUNCTION DUMP: %w", err)
	}
	return nil
}

// loadLibraries loads the file's libraries, each in place of one with the same name.
func (r *restoration) loadLibraries(c *respclient.Conn) error {
	for r.nextLibrary < len(r.in.libraries) {
		source := r.in.libraries[r.nextLibrary]
		header, _, _ := bytes.Cut(source, []byte("\n"))
		switch _, err := c.Call("FUNCTION", "LOAD", "REPLACE", string(source)); {
		case err == nil:
			r.result.Libraries++
		case !isErrorReply(err) || respclient.IsTransient(err):
			return err
		case r.SkipUnsupported || lacksFunctions(err):
			r.result.Functions++
			r.Note(fmt.Sprintf("the function library %.80q is skipped: %v", header, err))
		default:
			return fmt.Errorf("the store refuses the function library %.80q (--skip-unsupported skips it): %w", header, err)
		}
		r.nextLibrary++
	}
	return nil
}
