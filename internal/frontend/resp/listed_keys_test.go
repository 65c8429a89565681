package resp

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestListedKeysMatchAList(t *testing.T) {
	for seed := range require.Seeds(t, 30) {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		var l listedKeys
		var model []string
		for range 3 {
			for range random.IntN(300) {
				key := fmt.Sprint(random.Int(), strings.Repeat("k", random.IntN(1<<random.IntN(17))))
				l.add([]byte(key), int64(len(key)))
				model = append(model, key)
			}
			divisor := 1 + random.IntN(8)
			l.retain(func(_ []byte, expiry int64) bool { return int(expiry)%divisor != 0 })
			model = slices.DeleteFunc(model, func(key string) bool { return len(key)%divisor == 0 })
		}
		var q replyQueue
		sent, want := l.appendReply(nil, &q), encodeCommand(model...)
		for _, s := range slices.Backward(q.shared) {
			sent = slices.Insert(sent, s.At, s.Value...)
		}
		if !bytes.Equal(sent, want) || !bytes.Equal(l.appendReply(nil, nil), want) {
			t.Fatalf("seed %d: the reply differs from the list", seed)
		}
	}
}
