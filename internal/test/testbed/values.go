package testbed

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/redis/go-redis/v9"
)

// ReadValue returns the value of a key of any type, as a text that is the same on Redis and on the store.
func ReadValue(ctx context.Context, db redis.Cmdable, key string) (string, error) {
	kind, err := db.Type(ctx, key).Result()
	var value any
	switch kind {
	case "string":
		return db.Get(ctx, key).Result()
	case "ReJSON-RL":
		value, err = db.JSONGet(ctx, key).Result()
	case "MBbloom--":
		value, err = hashFilter(ctx, db, key)
	case "list":
		value, err = db.LRange(ctx, key, 0, -1).Result()
	case "hash":
		value, err = db.HGetAll(ctx, key).Result()
	case "set":
		var members []string
		members, err = db.SMembers(ctx, key).Result()
		value = slices.Sorted(slices.Values(members))
	case "zset":
		value, err = db.ZRangeWithScores(ctx, key, 0, -1).Result()
	}
	return fmt.Sprint(kind, " ", value), err
}

// hashFilter returns a checksum of the header and the bits of a Bloom filter.
func hashFilter(ctx context.Context, db redis.Cmdable, key string) (sum uint32, _ error) {
	for cursor := int64(0); ; {
		chunk, err := db.BFScanDump(ctx, key, cursor).Result()
		if err != nil || chunk.Iter == 0 {
			return sum, err
		}
		sum, cursor = crc32.Update(sum, crc32.IEEETable, []byte(chunk.Data)), chunk.Iter
	}
}
