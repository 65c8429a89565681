package command_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/test/allocs"
	"github.com/distributedstorage/ds/internal/test/keyspace"
)

func TestHashCommands(t *testing.T) {
	keyspace.NewPaged(t, keyspace.InMemory).ExpectReplies(`
		hset h c 1 a 2 b 3 a 4 → 3 (new hset)
		hgetall h → [c 1 a 4 b 3]
		hdel h c x → 1 (hdel)
		hdel h x → 0 ()
		hsetnx h c 5 → 1 (hset)
		hsetnx h c 6 → 0 ()
		hincrby h a -5 → -1 (hincrby)
		hincrby h a -9223372036854775808 → ` + command.ErrOverflow + `
		hincrbyfloat h f 0.1 → 0.1 (hincrbyfloat)
		hincrby h f 1 → ERR hash value is not an integer
		hscan h 0 count 1 → [0 [a -1 b 3 c 5 f 0.1]]
		hscan h 0 match [ab] → [0 [a -1 b 3]]
		hrandfield h 9 → [a b c f]
		hmget h b x → [3 nil]
		hset h a 1 b → ERR wrong number of arguments for 'hset' command
		hset h a ` + strings.Repeat("v", 1001) + ` → ` + command.ErrTooLong + `
		hdel h a b c f → 4 (hdel del)
		hset h ` + keyspace.Numbered("f# v", 0, 512) + ` → 512
		hkeys h → [` + keyspace.Numbered("f#", 0, 512) + `]
		object encoding h → listpack
		hset h one more → 1
		hdel h one → 1
		object encoding h → hashtable
		hset g f ` + strings.Repeat("v", 65) + ` → 1
		object encoding g → hashtable`)
}

func TestSetCommands(t *testing.T) {
	keyspace.NewPaged(t, keyspace.InMemory).ExpectReplies(`
		sadd a 10 -3 2 10 → 3 (new sadd)
		sadd a 2 → 0 ()
		smembers a → [-3 2 10]
		sscan a 0 count 1 → [0 [-3 2 10]]
		object encoding a → intset
		sadd b 2 10 7 x → 4
		object encoding b → listpack
		sinter b a a → [2 10]
		sintercard 2 a b limit 1 → 1
		sintercard 3 a b → ERR Number of keys can't be greater than number of args
		sdiff a b none → [-3]
		smove b c x → 1 (srem new sadd)
		sunionstore a a b none → 4 (overwritten sunionstore)
		srandmember a 5 → [-3 2 7 10]
		srandmember c -3 → [x x x]
		sinterstore b b none → 0 (del)
		spop c → x (spop del)
		spop c → nil ()
		spop a 0 → [] ()
		spop a 4 → [-3 2 7 10] (spop del)`)
}

// A count that no reply can hold is refused before any member is drawn.
func TestHugeRandomCountIsRefusedAtOnce(t *testing.T) {
	s := keyspace.NewPaged(t, keyspace.InMemory)
	s.ExpectReplies("hset hrandfield a 1 → 1\nsadd srandmember a → 1\nzadd zrandmember 1 a → 1")
	for _, name := range []string{"hrandfield", "srandmember", "zrandmember"} {
		used := allocs.Of(func() {
			s.ExpectReplies(name + " " + name + " -9223372036854770000 → " + command.ErrReplyTooLarge)
			s.ExpectReplies(name + " none -9223372036854770000 → []")
		})
		if used > 32<<20 {
			t.Errorf("%s allocated %d bytes", name, used)
		}
	}
}

func TestStringCommandsOnCollection(t *testing.T) {
	s := keyspace.NewPaged(t, keyspace.InMemory)
	s.Do("sadd", "k", "1")
	for command := range strings.SplitSeq("get k,getset k v,getdel k,getex k,set k v get,set k v ifeq 1,delifeq k 1,delex k ifne 1,digest k,strlen k,"+
		"append k v,getrange k 0 1,setrange k 0 v,incr k,incrbyfloat k x,setbit k 0 1,getbit k 0,bitcount k,bitpos k 1,bitop not d k,bitfield k,hget k f", ",") {
		s.ExpectReplies(command + " → WRONGTYPE ()")
	}
	s.ExpectReplies(`
		mget k → [nil]
		lcs k none → ERR The specified keys must contain string values
		setnx k v → 0
		type k → set
		set k v → OK
		sadd k 1 → WRONGTYPE
		sunionstore k none → 0 (del)`)
}

// A scan returns every member that is in the set throughout, once, while others come and go.
func TestScanCursorSurvivesChanges(t *testing.T) {
	s := keyspace.NewPaged(t, keyspace.InMemory)
	first, second := "m22816", "m54788"
	if command.HashMember([]byte(first)) != command.HashMember([]byte(second)) {
		t.Fatal("the members' hashes do not collide")
	}
	want := append(strings.Fields(keyspace.Numbered("m#", 0, 200)), first, second)
	s.Do(append([]string{"sadd", "k"}, want...)...)
	var got []string
	for cursor, i := "0", 0; i == 0 || cursor != "0"; i++ {
		s.Do("sadd", "k", fmt.Sprint("x", i))
		s.Do("srem", "k", fmt.Sprint("x", i-5))
		reply, _ := s.Do("sscan", "k", cursor, "count", "1", "match", "m*")
		words := strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(reply))
		if cursor, got = words[0], append(got, words[1:]...); i > 1000 {
			t.Fatal("the scan does not end")
		}
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("the scan returned %d of %d members", len(got), len(want))
	}
}

func TestRandomSubsetsAreUniform(t *testing.T) {
	s, seen := keyspace.NewPaged(t, keyspace.InMemory), map[string]int{}
	s.Do("sadd", "k", "a", "b", "c", "d", "e")
	for range 2000 {
		reply, _ := s.Do("srandmember", "k", "2")
		seen[reply]++
	}
	for subset, n := range seen {
		if len(seen) != 10 || n < 150 || n > 250 {
			t.Errorf("%s, one of %d subsets, was drawn %d times in 2000", subset, len(seen), n)
		}
	}
}

// Stored hashes and sets must stay readable.
func TestHashAndSetFormat(t *testing.T) {
	s := keyspace.NewPaged(t, keyspace.InMemory)
	s.Do("hset", "h", "a", "1", "b", "2")
	s.Do("sadd", "s", "a")
	got := fmt.Sprintf("%q", append(listStoredItems(s, "h"), listStoredItems(s, "s")...))
	if want := `["0 575a0b1c62 0232" "0 e6c632b661 0031" "1  02" "0 e6c632b661 "]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
