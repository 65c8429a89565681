package top

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestFindPrefix(t *testing.T) {
	for key, want := range map[string]string{
		"": "", "celery": "", "session:abc": "session:", "user:7:cart": "user:", "bull:mail:17:lock": "bull:mail:",
		"cache:v2:page:x": "cache:v2:", "celery-task-meta-4f9c": "celery-task-", ":1:views.cache.x": ":1:",
		"rq:f81d4fae:x": "rq:", "f81d4fae-7dec-11d0": "", "my_app:job:1": "my_app:job:",
	} {
		require.Equal(t, findPrefix(key), want)
	}
}
