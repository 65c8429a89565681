package load

import (
	"context"

	"github.com/redis/go-redis/v9"
)

// SilenceRedisLog disables the go-redis logger for the whole process. It would report every failed dial,
// and these runs stop routers on purpose.
func SilenceRedisLog() { redis.SetLogger(silence{}) }

type silence struct{}

func (silence) Printf(context.Context, string, ...any) {}
