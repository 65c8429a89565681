package sampledata

import (
	"errors"
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"
)

// Set is a list of writes, and of the reads that verify them.
type Set struct {
	Keys   []string
	writes [][]any
	reads  []read
}

type read struct {
	command []any
	want    string // the RESP3 reply, as fmt prints it
}

func (s *Set) addKey(name string) string {
	s.Keys = append(s.Keys, name)
	return name
}

func (s *Set) addWrite(command ...any) { s.writes = append(s.writes, command) }

func (s *Set) addRead(want any, command ...any) {
	s.reads = append(s.reads, read{command, fmt.Sprint(want)})
}

// Add appends the keys of another set, whose names must differ.
func (s *Set) Add(other *Set) {
	s.Keys = append(s.Keys, other.Keys...)
	s.writes = append(s.writes, other.writes...)
	s.reads = append(s.reads, other.reads...)
}

// Write stores the data.
func (s *Set) Write(t testing.TB, db *redis.Client) {
	t.Helper()
	for _, command := range s.writes {
		if err := db.Do(t.Context(), command...).Err(); err != nil {
			t.Fatalf("%.80s: %v", fmt.Sprint(command), err)
		}
	}
}

// Check fails the test unless the store has the data.
func (s *Set) Check(t testing.TB, db *redis.Client) {
	t.Helper()
	for _, r := range s.reads {
		reply, err := db.Do(t.Context(), r.command...).Result()
		if got := fmt.Sprint(reply); got != r.want || err != nil && !errors.Is(err, redis.Nil) {
			t.Errorf("%.80s: got %.200s, %v, want %.200s", fmt.Sprint(r.command), got, err, r.want)
		}
	}
}

// Delete deletes the keys, and fails the test unless all existed.
func (s *Set) Delete(t testing.TB, db *redis.Client) {
	t.Helper()
	if n, err := db.Del(t.Context(), s.Keys...).Result(); n != int64(len(s.Keys)) {
		t.Errorf("%d of %d keys were deleted: %v", n, len(s.Keys), err)
	}
}
