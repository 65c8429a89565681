package respserver

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// The servers keep a memo of what only the journal holds, so that it outlives the journal. This is a disk format: one
// line with a memoHead in JSON, and then the libraries as FUNCTION DUMP returns them. A memo has no password.

// memoHead is a memo without its libraries.
type memoHead struct {
	NeedsPassword bool `json:"needs-password"`
	// JSONCommands is the value that a client or a migration has stored, or "".
	JSONCommands string `json:"json-commands,omitempty"`
	// Others has a short checksum for the users and for each other setting that clients have changed. An adoption
	// does not recover those, and only reports them.
	Others map[string]string `json:"others,omitempty"`
}

const (
	jsonCommandsRow = "json-commands"
	// memoSumDigits is short enough that the checksum of the users does not reveal a password.
	memoSumDigits = 4

	lossWithoutMemo = "The adopted servers had no current copy of the journal's function libraries, so those may be missing " +
		"or outdated, like the password, the users and the settings that clients had set."
)

var errMemoCorrupt = errors.New("the servers' record of whether this store needs a password is corrupt: " +
	"set --requirepass (DS_REQUIREPASS), and remove it with CONFIG SET afterwards if the store had none")

// MemoChanged receives a value after each change that may affect the result of Memo.
func (s *Server) MemoChanged() <-chan struct{} { return s.store.changed }

// Memo returns the current memo.
func (s *Server) Memo() []byte {
	head, _ := json.Marshal(s.buildMemoHead()) // never fails
	s.scripts.Lock()
	libraries := s.scripts.Libraries()
	s.scripts.Unlock()
	return slices.Concat(head, []byte("\n"), libraries.Dump())
}

func (s *Server) buildMemoHead() memoHead {
	head := memoHead{NeedsPassword: s.RequiresPassword(), Others: map[string]string{}}
	for _, c := range s.store.listChanges(s.cfg.Changed) {
		switch {
		case c.Name == usersRow && !strings.HasPrefix(c.To, fileCopyMark):
			head.Others[c.Name] = checksum(c.To)[:memoSumDigits]
		case c.To == c.From, c.Name == passwordSetting: // undone, or a part of the users
		case c.Name == jsonCommandsRow:
			head.JSONCommands = c.To
		case s.settings.isChangeable(c.Name):
			head.Others[c.Name] = checksum(c.To)[:memoSumDigits]
		}
	}
	return head
}

func decodeMemo(memo []byte) (head memoHead, libraries []byte, isValid bool) {
	line, libraries, _ := bytes.Cut(memo, []byte("\n"))
	return head, libraries, json.Unmarshal(line, &head) == nil
}

// MemoNeedsPassword reports whether the store that wrote a memo may have needed a password. The memo may be empty.
func MemoNeedsPassword(memo []byte) bool {
	head, _, isValid := decodeMemo(memo)
	return head.NeedsPassword || len(memo) > 0 && !isValid
}

// RecoverMemo takes over the memo that an adoption has found. loss describes what it can't recover, in whole
// sentences. After an error, nothing has changed, and no client may be served.
func (s *Server) RecoverMemo(memo *step.Memo) (loss string, _ error) {
	head, dump, isValid := decodeMemo(memo.Data)
	switch isOpen := !s.RequiresPassword(); {
	case isOpen && head.NeedsPassword:
		return "", ErrPasswordLost
	case isOpen && MemoNeedsPassword(memo.Data):
		return "", errMemoCorrupt
	case !isValid:
		return lossWithoutMemo, nil
	}
	if err := s.recoverLibraries(dump, memo.IsOutdated); err != nil {
		return "", fmt.Errorf("the servers' copy of the function libraries can't be loaded: %w", err)
	}
	if head.JSONCommands != "" {
		s.settings.set([]resp.Setting{{Name: jsonCommandsRow, Value: head.JSONCommands}})
	}
	if memo.IsOutdated {
		return lossWithoutMemo, nil
	}
	return describeUnrecovered(head.Others, s.buildMemoHead().Others), nil
}

// recoverLibraries replaces the journal's libraries, unless it has some and they may be newer.
func (s *Server) recoverLibraries(dump []byte, mayBeOlder bool) error {
	encoded, err := rdb.DecodeLibraries(dump, rdb.MaxStringBytes)
	if err != nil {
		return err
	}
	var sources []string
	for _, source := range encoded {
		sources = append(sources, string(source))
	}
	recovered, text := script.RestoreLibraries(sources)
	if text != "" {
		return errors.New(text)
	}
	(*host)(s).WithScripts(func(c *script.Cache) {
		if own, _ := c.Libraries().Count(); own == 0 || !mayBeOlder {
			c.SetLibraries(recovered)
		}
	})
	return nil
}

// describeUnrecovered compares two memoHead.Others.
func describeUnrecovered(before, now map[string]string) string {
	all := maps.Clone(now)
	maps.Copy(all, before)
	var names, sentences []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch {
		case before[name] == now[name]:
		case name == usersRow:
			sentences = append(sentences, "The adoption has not recovered the users and passwords that clients had set: check ACL LIST.")
		default:
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		sentences = append(sentences, "The adoption has not recovered these values of CONFIG SET: "+strings.Join(names, ", ")+".")
	}
	return strings.Join(sentences, " ")
}
