package dump

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// jsonReader reads JSON Lines. An object may also span several lines.
//
// It does not use encoding/json, which replaces invalid UTF-8 and unpaired surrogates without an error, and
// holds a value in memory four times.
type jsonReader struct {
	jsonScanner
	name, key, value chunks
	fields           map[string]bool // of the current object; false = it is null
	record           Record
	array            jsonArray // the value of a collection
	libraries        rdb.Libraries
	isLibrary        bool // the current object is one
}

func newJSONReader(r *bufio.Reader) *jsonReader {
	return &jsonReader{jsonScanner: jsonScanner{r: r, line: 1}, fields: map[string]bool{}}
}

// Skipped implements Reader.
func (j *jsonReader) Skipped() Skipped { return Skipped{} }

// Libraries implements Reader.
func (j *jsonReader) Libraries() [][]byte { return j.libraries.Sources }

// Next implements Reader.
func (j *jsonReader) Next() (*Record, error) {
	if j.array.unread {
		if err := j.readMembers(func(*Member) error { return nil }); err != nil {
			return nil, err
		}
	}
	for {
		_, err := j.peek()
		if err == io.EOF {
			return nil, err
		}
		if err == nil {
			j.skipWord(utf8BOM) // concatenated files have one each
			err = j.readObject()
		}
		if err == nil && j.isLibrary {
			err = j.finishLibrary()
		} else if err == nil {
			if err = j.finishRecord(); err == nil {
				return &j.record, nil
			}
		}
		if err != nil {
			return nil, j.addLine(err)
		}
	}
}

// libraryType is the type of an object that has the source of a function library, and no key.
const libraryType = "function"

func (j *jsonReader) finishLibrary() error {
	if j.array.unread || j.fields["key"] || j.fields["key64"] || j.fields["expires"] {
		return errors.New(`a function library has the form {"type":"function","value":"#!lua name=…"}`)
	}
	_, value, err := j.decode("value", &j.value)
	if err != nil {
		return err
	}
	source, err := io.ReadAll(value)
	if err != nil {
		return err
	}
	return j.libraries.Add(source)
}

func (j *jsonReader) readObject() error {
	clear(j.fields)
	j.record, j.isLibrary = Record{Key: j.record.Key}, false
	if _, err := j.expect("{"); err != nil {
		return err
	}
	for {
		if c, _ := j.peek(); c == '}' && len(j.fields) == 0 {
			return errors.New("the field key is missing")
		}
		if err := j.readField(); err != nil || j.array.streamed {
			return err
		}
		if c, err := j.expect(",}"); err != nil || c == '}' {
			return err
		}
	}
}

func (j *jsonReader) readField() error {
	if err := j.readString(&j.name); err != nil {
		return err
	}
	name := strings.ToLower(string(j.name.parts[0]))
	if _, err := j.expect(":"); err != nil {
		return err
	}
	var text *chunks
	switch name {
	case "key", "key64":
		text = &j.key
	case "value", "value64":
		text = &j.value
	case "type":
		text = &j.name
	case "db", "expires":
	default:
		return fmt.Errorf("unknown field %.60q: the fields are db, key, key64, type, value, value64 and expires", j.name.parts[0])
	}
	if _, twice := j.fields[name]; twice {
		return fmt.Errorf("the field %s occurs twice", name)
	}
	first, err := j.peek()
	if err != nil {
		return err
	}
	j.fields[name] = !j.skipWord("null")
	switch {
	case !j.fields[name]:
		return nil
	case text == nil:
		return j.readNumberField(name)
	case name == "value" && first == '[':
		return j.beginArray()
	case name == "value" && first == '{':
		return errors.New(`value must be a string or an array: a hash has the form [["field","value"],…], ` +
			`and a JSON document is its text in a string`)
	case first != '"':
		return fmt.Errorf("%s must be a string in double quotes", name)
	case name == "type":
		return j.readType()
	}
	return j.readString(text)
}

func (j *jsonReader) readType() error {
	if err := j.readString(&j.name); err != nil {
		return err
	}
	var known bool
	j.isLibrary = string(j.name.parts[0]) == libraryType
	if j.record.Type, known = ParseType(string(j.name.parts[0])); !known && !j.isLibrary {
		return fmt.Errorf("unknown type %.60q: the types are %s and function", j.name.parts[0], strings.Join(listTypeNames(), ", "))
	}
	return nil
}

func (j *jsonReader) readNumberField(name string) error {
	digits := j.readNumber()
	n, err := strconv.ParseInt(digits, 10, 64)
	switch {
	case name == "db" && (err != nil || n < 0 || n >= 1<<31):
		return errors.New("db must be the number of a database, without quotes")
	case name == "db":
		j.record.DB = int(n)
	case err != nil || n < 0:
		return errors.New("expires must be a whole number without quotes or sign: a time in Unix milliseconds")
	default:
		j.record.Expiry = n
	}
	return nil
}

func (j *jsonReader) finishRecord() error {
	size, key, err := j.decode("key", &j.key)
	if err != nil {
		return err
	}
	r := &j.record
	r.Key = append(r.Key[:0], make([]byte, size)...)
	switch _, err = io.ReadFull(key, r.Key); {
	case err != nil:
	case r.Type == kv.TypeString && j.array.unread:
		err = errors.New("a value that is an array needs the field type: list, hash, set, zset or stream")
	case r.Type == kv.TypeString:
		r.Size, r.Value, err = j.decode("value", &j.value)
	case ShapeOf(r.Type) == Whole:
		err = j.finishWhole()
	case !j.array.unread || j.fields["value64"]:
		err = fmt.Errorf("a %s needs an array in the field value, and no value64", r.Type)
	default:
		r.Len, r.Members, r.FieldsExpire = -1, j.readMembers, r.Type == kv.TypeHash
	}
	return err
}

// finishWhole makes the field value the only member of the record.
func (j *jsonReader) finishWhole() error {
	if j.array.unread {
		noun := TypeName(j.record.Type)
		if module := CommandsOf(j.record.Type).Module; module != nil {
			noun = module.Noun
		}
		return fmt.Errorf("a %s needs its text as a string in the field value", noun)
	}
	size, value, err := j.decode("value", &j.value)
	if err != nil {
		return err
	}
	text := make([]byte, size)
	_, err = io.ReadFull(value, text)
	j.record.Len, j.record.Members = 1, rdb.OneMember(text)
	return err
}

// decode returns the bytes of the field name, or of its base64 twin.
func (j *jsonReader) decode(name string, text *chunks) (int64, io.Reader, error) {
	switch plain, encoded := j.fields[name], j.fields[name+"64"]; {
	case plain && encoded:
		return 0, nil, fmt.Errorf("both %s and %s64 are set", name, name)
	case plain:
		return text.size, text.reader(), nil
	case !encoded:
		return 0, nil, fmt.Errorf("the field %s is missing", name)
	}
	size, err := io.Copy(io.Discard, base64.NewDecoder(base64.StdEncoding, text.reader()))
	if err != nil {
		return 0, nil, fmt.Errorf("%s64 is not standard base64 with padding", name)
	}
	return size, base64.NewDecoder(base64.StdEncoding, text.reader()), nil
}
