package script

import (
	"crypto/sha1"
	"encoding/hex"
	"strings"

	"github.com/distributedstorage/ds/internal/command/script/lua"
)

// chunk is the name of every script in error messages.
const chunk = "@user_script"

// maxSource is the longest script, in bytes. Compiling one of that length takes some 10 ms.
const maxSource = 256 << 10

// Script is a compiled script. Nobody changes it, so any number of calls may share it.
type Script struct {
	SHA     string // of its source, in hexadecimal
	Size    int    // of its source, in bytes
	program *lua.Program
	// What its first line says: that it writes nothing, that it may write even if the store holds too
	// much, anything at all.
	noWrites, whenFull, flagged bool
}

// SHA is by what a script is called, in lower case hexadecimal.
func SHA(source []byte) string {
	sum := sha1.Sum(source)
	return hex.EncodeToString(sum[:])
}

// Compile compiles a script. text is the error for the client, or "".
func Compile(source []byte) (s *Script, text string) {
	if len(source) > maxSource {
		return nil, "ERR the script is longer than 256 KiB, the limit"
	}
	s = &Script{SHA: SHA(source), Size: len(source)}
	body := string(source)
	if strings.HasPrefix(body, "#!") {
		first, rest, _ := strings.Cut(body, "\n")
		if text := s.shebang(first); text != "" {
			return nil, text
		}
		body = "\n" + rest
	}
	p, err := lua.Compile(body, chunk, globals)
	if err != nil {
		return nil, "ERR Error compiling script (new function): " + err.Error()
	}
	s.program = p
	return s, ""
}

// shebang reads a first line such as "#!lua flags=no-writes".
func (s *Script) shebang(line string) string {
	words := strings.Fields(line)
	if words[0] != "#!lua" {
		return "ERR Unexpected engine in script shebang: " + words[0]
	}
	s.flagged = true
	for _, w := range words[1:] {
		flags, ok := strings.CutPrefix(w, "flags=")
		if !ok {
			return "ERR Unknown lua shebang option: " + w
		}
		for f := range strings.SplitSeq(flags, ",") {
			switch f {
			case "no-writes":
				s.noWrites = true
			case "allow-oom":
				s.whenFull = true
			case "allow-stale", "no-cluster", "allow-cross-slot-keys", "":
			default:
				return "ERR Unexpected flag in script shebang: " + f
			}
		}
	}
	return ""
}
