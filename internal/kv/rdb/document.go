package rdb

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
)

// A JSON document is a value of the module type ReJSON-RL, which RedisJSON and Valkey's module share. It has
// one string field. In a Record it is a collection with one member, whose Name is the text.
const (
	documentModuleID = 0x45e25238df912c00 // without a version

	documentAsText = documentModuleID | 3 // RedisJSON 2, Redis up to 8.6, and Valkey. Later versions read it
	documentAsCBOR = documentModuleID | 4 // Redis since 8.8
)

func init() {
	codecs[kv.TypeJSON] = codec{code: typeModule, encode: (*encoder).encodeDocument}

	t := keyType{layout: "m", kind: kv.TypeJSON, oneMember: true, read: (*memberDecoder).readTextDocument}
	moduleTypes[documentAsText] = t
	t.read = (*memberDecoder).readCBORDocument
	moduleTypes[documentAsCBOR] = t
	otherEncodings[documentModuleID] = "dsctl copy --scan can read it from a running server"
}

// OneMember returns the Members of a document.
func OneMember(text []byte) Members {
	return func(visit func(*Member) error) error { return visit(&Member{Name: text}) }
}

func (m *memberDecoder) readTextDocument() {
	m.member.Name = m.readOnlyField(m.member.Name)
	m.emit()
}

func (m *memberDecoder) readCBORDocument() {
	m.entry = m.readOnlyField(m.entry)
	m.member.Name = m.convertCBOR(m.member.Name[:0], m.entry)
	m.emit()
}

// readOnlyField reads the rest of a module's value, which must be one string, into buf.
func (d *decoder) readOnlyField(buf []byte) []byte {
	if d.readCount() != moduleString {
		d.fail("a JSON document does not begin with a string")
	}
	buf = d.readBytes(buf)
	if d.readCount() != moduleEnd {
		d.fail("a JSON document has more than one field")
	}
	return buf
}

func (e *encoder) encodeDocument(r *Record) error {
	texts := 0
	err := r.Members(func(m *Member) error {
		texts++
		e.b = appendLength(appendLength(e.b, documentAsText), moduleString)
		text := memory(m.Name)
		return e.encodeString(int64(len(text)), &text)
	})
	if err == nil && texts != 1 {
		return fmt.Errorf("the document %.60q has %d texts instead of one", r.Key, texts)
	}
	e.b = append(e.b, moduleEnd)
	return err
}
