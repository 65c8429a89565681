package jobs

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

const (
	sidekiqJob = `{"retry":true,"queue":"default","class":"Invoice","args":[42,{"a":"}\\"}],"jid":"5c1f0a9be37d4426a80b19fe"}`
	resqueJob  = `{"class":"Invoice","args":[42,"eur"]}`
	celeryTask = `{"body": "W1s0Ml1d", "headers": {"lang": "py", "task": "shop.invoice"}, ` +
		`"properties": {"delivery_info": {"exchange": ""}, "delivery_tag": "d94f7a20" }}`
	celeryReply = `{"body": "e30=", "headers": {"ticket": "1"}, "properties": {"delivery_tag": "d94f7a20"}}`
)

func judge(s Settings, fetch, key, element string, hasWritten bool) Job {
	return Recognize(s.Classify(fetch, []byte(key), hasWritten), fetch, []byte(key), []byte(element))
}

func TestRecognize(t *testing.T) {
	all := []string{"*"}
	settings := [...]Settings{{}, {Declared: all}, {Declared: all, OnClose: all}}
	other := [...]Receipt{NoJob, ByClose, ByWindow}
	always := func(r Receipt) [3]Receipt { return [...]Receipt{r, r, r} }
	for _, c := range []struct {
		fetch, key, element string
		want                [len(settings)]Receipt
	}{
		{"brpop", "queue:default", sidekiqJob, always(BySignOff)},
		{"brpop", "app:queue:default", " " + sidekiqJob + "\n", always(BySignOff)},
		{Script, "app:schedule", sidekiqJob, always(BySignOff)},
		{Script, "retry", sidekiqJob, always(BySignOff)},
		{"lpop", "resque:queue:mail", resqueJob, always(ByCommand)},
		{"brpop", "anything\x06\x163", celeryTask, always(ByRecord)},
		{"lpop", "shop:queue:mail", resqueJob, always(ByCommand)},
		{"brpop", "celery", `{"headers":{},"properties":{"reply_to":"","delivery_tag":"d9"}}`, always(ByRecord)},
		{"brpop", "queue:named", celeryTask, always(ByRecord)},
		{"blpop", "rq:queue:default", "a:b", always(ByChildRecord)},
		{"lpop", "rq:queue:default", "id", [...]Receipt{ByClose, ByClose, ByChildRecord}},
		{"brpop", "huey.redis.app", "\x80\x05", [...]Receipt{ByCommand, ByCommand, ByWindow}},

		{"rpop", "queue:default", sidekiqJob, other},
		{"lpop", "app:queue:default", sidekiqJob, other},
		{"lpop", "app:queue:coupons", `{"id":7,"amount":5}`, other},
		{"bzpopmin", "huey.wake.app", "1", other},
		{"rpop", "celery", celeryTask, other},
		{"brpop", "jobs", sidekiqJob, other},
		{Script, "schedules", sidekiqJob, other},
		{"lpop", "resque:delayed:17", resqueJob, other},
		{"lpop", "rq:queue:_compact:1", "id", always(NoJob)},
		{"lpop", "ds:dead:resque:queue:mail", resqueJob, always(NoJob)},
		{"brpop", "x.reply.celery.pidbox", celeryReply, other},
		{"brpop", "celery_slots", "1", other},
		{"brpop", "queue:coupons", `{"id":7,"amount":5}`, other},
		{"brpop", "queue:coupons", `{"note":"\"jid\":1,\"class\":2"}`, other},
		{"brpop", "queue:coupons", `{"args":{"jid":"1","class":"A"}}`, other},
		{"brpop", "queue:coupons", `[` + sidekiqJob + `]`, other},
		{"brpop", "queue:coupons", sidekiqJob + "x", other},
		{"brpop", "celery", `{"headers":"task","properties":["delivery_tag"]}`, other},
		{"brpop", "celery", "", other},
	} {
		for i, s := range settings {
			if got := judge(s, c.fetch, c.key, c.element, true).Receipt; got != c.want[i] {
				t.Errorf("%s %q with %+v: %s has the receipt %d, want %d", c.fetch, c.key, s, c.element, got, c.want[i])
			}
			s.Off = true
			require.Equal(t, judge(s, c.fetch, c.key, c.element, true), Job{})
		}
	}
	require.Equal(t, judge(Settings{}, "lpop", "resque:queue:mail", resqueJob, false).Receipt, ByClose)
}

func TestPopWithACountTakesNoJobOfRQ(t *testing.T) {
	require.Equal(t, Recognize(MayBeKnown|AfterHeartbeat, "lpop", []byte("rq:queue:default"), nil), Job{})
}

func TestTruncatedEnvelopeIsNoJob(t *testing.T) {
	for _, job := range []string{sidekiqJob, celeryTask} {
		for n := range len(job) {
			require.Equal(t, judge(Settings{}, "brpop", "queue:default", job[:n], true), Job{})
		}
	}
}

func TestRecords(t *testing.T) {
	execution := ":" + strings.Repeat("0f", 16)
	rq := func(id string) Job { return judge(Settings{}, "blpop", "rq:queue:q", id, true) }
	celery := judge(Settings{}, "brpop", "celery", celeryTask, false)
	for _, c := range []struct {
		job         Job
		key, member string
		want        bool
	}{
		{celery, "app:unacked_index", "d94f7a20", true},
		{celery, "unacked_index", "d94f7a20" + execution, false},
		{rq("7"), "rq:wip:q", "7", true},
		{rq("7"), "rq:wip:q", "7" + execution, true},
		{rq("order:7"), "rq:wip:q", "order:7", true},
		{rq("order"), "rq:wip:q", "order:7", false},
		{rq("order"), "rq:wip:q", "order:" + strings.Repeat("z", 32), false},
		{rq("7"), "rq:failed:q", "7", false},
		{rq("7"), "leaderboard", "7", false},
	} {
		names := ListRecordedNames(nil, []byte(c.key), []byte(c.member))
		if slices.Contains(names, c.job.Name) != c.want {
			t.Errorf("ZADD %s 1 %s: want %v", c.key, c.member, c.want)
		}
	}
}

func TestSignOffs(t *testing.T) {
	for key, want := range map[string]bool{
		"processes": true, "app:processes": true, "resque:workers": false, "video_processes": false, "rq:workers": false,
	} {
		require.Equal(t, IsSignOff([]byte(key)), want)
	}
}

func TestOnlyANamedQueueExpectsAJob(t *testing.T) {
	s := Settings{Declared: []string{"jobs"}}
	for pop, want := range map[[2]string]bool{
		{"brpop", "queue:default"}: true, {"brpop", "jobs"}: true, {Script, "jobs"}: true,
		{"brpop", "semaphore"}: false, {Script, "user:1:retry"}: false, {"rpop", "queue:default"}: false,
	} {
		require.Equal(t, s.Classify(pop[0], []byte(pop[1]), true).ExpectsJob(), want)
	}
}

func TestEveryRecordIsListed(t *testing.T) {
	for _, l := range libraries {
		needsRecord := l.receipt.NeedsRecord() || l.onClose.NeedsRecord()
		require.Equal(t, slices.Contains(records, l.record), needsRecord)
	}
}

func drawValue(rng *rand.Rand, depth int) any {
	texts := []string{"jid", "class", `"jid":`, `\`, `\"`, "}", "],", ""}
	switch n := rng.IntN(6); {
	case n == 0 && depth > 0 && depth < 4:
		return []any{drawValue(rng, depth+1), drawValue(rng, depth+1)}[:rng.IntN(3)]
	case n == 1 && depth < 4, depth == 0:
		object := map[string]any{}
		for range rng.IntN(8) {
			object[texts[rng.IntN(len(texts))]] = drawValue(rng, depth+1)
		}
		return object
	case n == 2:
		return rng.Float64()
	}
	return texts[rng.IntN(len(texts))] + texts[rng.IntN(len(texts))]
}

func TestMembersAgreeWithEncodingJSON(t *testing.T) {
	names := []string{"jid", "class"}
	for seed := range require.Seeds(t, uint64(5000)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		text, err := json.MarshalIndent(drawValue(rng, 0), "", " ")
		require.NoError(t, err)
		var want map[string]json.RawMessage
		require.NoError(t, json.Unmarshal(text, &want))
		got := make([][]byte, len(names))
		findMembers(text, names, got)
		for i, name := range names {
			require.Equal(t, string(got[i]), string(want[name]))
		}
		text[rng.IntN(len(text))] = `"\{}[],:`[rng.IntN(8)]
		findMembers(text, names, got) // it must not panic
	}
}

func TestRecognizeAllocatesNothing(t *testing.T) {
	var s Settings
	key := []byte("queue:default")
	for _, text := range []string{celeryTask, sidekiqJob, `{"args":` + strings.Repeat("[", 1<<20), `{"a":"` + strings.Repeat(`\\\"`, 1<<18)} {
		element := []byte(text)
		require.Equal(t, testing.AllocsPerRun(2, func() { Recognize(s.Classify("brpop", key, true), "brpop", key, element) }), 0)
	}
}

// go test -run '^$' -bench Recognize ./internal/command/jobs
func BenchmarkRecognize(b *testing.B) {
	key := []byte("queue:default")
	for _, size := range []int{10, 10_000, 1_000_000} {
		for name, piece := range map[string]string{"Text": "abcdefghij", "Escapes": `ab\"cd\"ef`} {
			job := []byte(`{"class":"A","args":["` + strings.Repeat(piece, size/len(piece)) + `"],"jid":"1"}`)
			b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
				b.SetBytes(int64(len(job)))
				for b.Loop() {
					Recognize(MayBeKnown, "brpop", key, job)
				}
			})
		}
	}
}
