package respcodec

import (
	"slices"
	"strings"
)

// Reply is a RESP2 or RESP3 value.
type Reply struct {
	Kind  byte  // the type's first byte; '_' for every form of null, '-' for every form of error
	N     int64 // an integer, or the length of a string or of Items
	Text  string
	Items []Reply // of a map: keys and values in turn
}

// IsNull reports whether the reply is null.
func (r Reply) IsNull() bool { return r.Kind == '_' }

// IsInt reports whether the reply is an integer.
func (r Reply) IsInt() bool { return r.Kind == ':' }

// IsError reports whether the reply is an error.
func (r Reply) IsError() bool { return r.Kind == '-' }

// HasCode reports whether the reply is an error that begins with one of the words.
func (r Reply) HasCode(codes ...string) bool {
	return r.IsError() && slices.Contains(codes, Refusal(r.Text).Code())
}

// IsUnknownCommand reports whether the reply says that the server lacks or hides the command.
func (r Reply) IsUnknownCommand() bool {
	return r.IsError() && strings.HasPrefix(r.Text, "ERR unknown command")
}

// Err returns the first error in the reply or its items as a Refusal, or nil.
func (r Reply) Err() (err error) {
	if r.IsError() {
		return Refusal(r.Text)
	}
	for i := 0; i < len(r.Items) && err == nil; i++ {
		err = r.Items[i].Err()
	}
	return err
}

// Field returns the value of a map's key, or the zero Reply.
func (r Reply) Field(name string) Reply {
	for i := 0; i+1 < len(r.Items); i += 2 {
		if r.Items[i].Text == name {
			return r.Items[i+1]
		}
	}
	return Reply{}
}

// Refusal is an error reply.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Code returns the first word.
func (r Refusal) Code() string {
	code, _, _ := strings.Cut(string(r), " ")
	return code
}

// IsTransient reports whether the reply is an error that describes a temporary state of the server.
func (r Reply) IsTransient() bool {
	return r.IsError() && (strings.HasPrefix(r.Text, "ERR max number of clients") || r.HasCode(
		"LOADING", "BUSY", "MASTERDOWN", "NOMASTERLINK", "CLUSTERDOWN", "TRYAGAIN", "MOVED", "ASK", "NOSERVER", "UNKNOWN", "NOTSERVING"))
}
