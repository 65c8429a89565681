// hiredis: pipelined commands, replies of every type.
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>

static void show(redisReply *r) {
	if (!r) return (void)puts("no reply");
	printf("%d:", r->type);
	if (r->type == REDIS_REPLY_INTEGER) printf("%lld ", r->integer);
	else if (r->type == REDIS_REPLY_ARRAY) for (size_t i = 0; i < r->elements; i++) show(r->element[i]);
	else if (r->type != REDIS_REPLY_NIL) printf("%s ", r->str);
}

int main(int argc, char **argv) {
	char line[64];
	setvbuf(stdout, NULL, _IOLBF, 0);
	redisContext *db = redisConnect("127.0.0.1", atoi(argv[argc - 1]));
	while (fgets(line, sizeof line, stdin)) {
		if (redisCommand(db, "PING") == NULL) redisReconnect(db);
		for (int i = 0; i < 1000; i++) redisAppendCommand(db, "SET key:%d %b", i, "a\0b", (size_t)3);
		redisAppendCommand(db, "MGET key:1 none key:999");
		redisAppendCommand(db, "MULTI");
		redisAppendCommand(db, "INCR n");
		redisAppendCommand(db, "EXEC");
		redisAppendCommand(db, "INCR key:1");
		redisAppendCommand(db, "STRLEN key:1");
		for (int i = 0; i < 1006; i++) {
			redisReply *r = NULL;
			redisGetReply(db, (void **)&r);
			if (i >= 999) show(r);
			if (r) freeReplyObject(r);
		}
		puts("\n.");
	}
	redisFree(db);
	return 0;
}
