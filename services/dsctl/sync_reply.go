package main

import "github.com/distributedstorage/ds/internal/datatools/transfer"

// syncReplyCmd is the child process of a router that has received SYNC.
type syncReplyCmd struct {
	Dir     string `arg:"" type:"verbatim" help:"Directory for temporary files; if empty, TMPDIR."`
	EndMark bool   `help:"End the dump with a mark, instead of starting with its length."`
}

// Run writes the reply to standard output.
func (c *syncReplyCmd) Run(s *session) error {
	bar := newProgressBar(s.notes, "keys")
	defer bar.end()
	o := transfer.Options{Progress: bar.show, Note: bar.note}
	return transfer.WriteSyncReply(s.ctx, s.address(), c.Dir, s.out, c.EndMark, o)
}
