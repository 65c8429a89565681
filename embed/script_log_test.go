package embed_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/distributedstorage/ds/embed"
)

func TestScriptLog(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	ctx, r, _ := startSingleServerStore(t, embed.RouterConfig{Log: zap.New(core), ScriptOperations: 1_000_000})
	db := redis.NewClient(&redis.Options{Addr: r.ClientsAddr()})
	defer db.Close()
	db.Eval(ctx, `redis.log(3, 'run', 2, 'times') redis.log(0, 'debug') redis.call('get', 'undeclared')`, nil)
	db.Eval(ctx, `redis.log(3, 'fails') error('x')`, nil)
	tx := db.TxPipeline()
	tx.Eval(ctx, `redis.log(3, 'aborted') while true do end`, nil)
	_, _ = tx.Exec(ctx)
	db.FunctionLoad(ctx, "#!lua name=l\nredis.log(3, 'loads') redis.register_function('f', function() redis.log(3, ('x'):rep(1e5)) end)")
	db.FCall(ctx, "f", nil)
	db.Eval(ctx, `for i = 1, 1000 do redis.log(2, i) end`, nil)

	var got []string
	for _, line := range logs.FilterMessageSnippet("redis.log").All() {
		got = append(got, line.ContextMap()["text"].(string))
	}
	if want := []string{"run 2 times", "fails", "aborted", "loads", strings.Repeat("x", 1024), "1", "2", "3", "4", "5"}; !slices.Equal(got, want) {
		t.Errorf("the log has %.20q, want %.20q", got, want)
	}
}
