package command

// extensions holds the metadata of commands that Redis 7.0 lacks: those of later Redis versions, Valkey's
// DELIFEQ, and the DS commands.
var extensions = map[string]Metadata{
	"client|no-touch": {Arity: 3, Flags: "noscript loading stale", ACL: "slow connection", Since: "7.2.0", Group: "connection",
		Summary: "Controls whether commands sent by the client will alter the LRU/LFU of the keys they access", Complexity: "O(1)",
		Args: []Arg{{Name: "enabled", Type: "oneof", Of: []Arg{{Name: "on", Type: "pure-token", Token: "ON"}, {Name: "off", Type: "pure-token", Token: "OFF"}}}}},
	"client|setinfo": {Arity: 4, Flags: "noscript loading stale", ACL: "slow connection", Tips: "request_policy:all_nodes response_policy:all_succeeded", Since: "7.2.0", Group: "connection",
		Summary: "Set client or connection specific info", Complexity: "O(1)",
		Args: []Arg{{Name: "attr", Type: "oneof", Of: []Arg{{Name: "libname", Type: "string", Token: "LIB-NAME"}, {Name: "libver", Type: "string", Token: "LIB-VER"}}}}},
	"waitaof": {Arity: 4, Flags: "noscript", ACL: "slow connection", Tips: "request_policy:all_shards response_policy:agg_min", Since: "7.2.0", Group: "generic",
		Summary: "Wait for all write commands sent in the context of the current connection to be synced to AOF of local host and/or replicas", Complexity: "O(1)",
		Args: []Arg{{Name: "numlocal", Type: "integer"}, {Name: "numreplicas", Type: "integer"}, {Name: "timeout", Type: "integer"}}},

	"delex": {Arity: -2, Flags: "write fast", First: 1, Last: 1, Step: 1, Spec: "RW delete variable_flags", ACL: "write string fast", Since: "8.4.0", Group: "string",
		Summary: "Conditionally removes the specified key based on value or digest comparison.", Complexity: "O(1) for IFEQ/IFNE, O(N) for IFDEQ/IFDNE where N is the length of the string value.",
		Args: []Arg{{Name: "key", Type: "key"}, {Name: "condition", Type: "oneof", Flags: "optional", Of: comparisons}}},
	"delifeq": {Arity: 3, Flags: "write fast", First: 1, Last: 1, Step: 1, Spec: "RM access delete", ACL: "write string fast", Since: "9.0.0", Group: "string",
		Summary: "Delete key if value matches string.", Complexity: "O(1)",
		Args: []Arg{{Name: "key", Type: "key"}, {Name: "value", Type: "string"}}},
	"digest": {Arity: 2, Flags: "readonly fast", First: 1, Last: 1, Step: 1, Spec: "RO access", ACL: "read string fast", Since: "8.4.0", Group: "string",
		Summary: "Returns the XXH3 hash of a string value.", Complexity: "O(N) where N is the length of the string value.",
		Args: []Arg{{Name: "key", Type: "key"}}},

	"ds": {Arity: -2, ACL: "slow", Since: "7.2.0", Group: "server",
		Summary: "A container for the store's own commands", Complexity: "Depends on subcommand."},
	"ds|servers": {Arity: 2, Flags: "readonly", ACL: "admin slow dangerous", Since: "7.2.0", Group: "server",
		Summary: "The servers, their states, and what they are owed", Complexity: "O(N) where N is the number of servers"},
	"ds|why": {Arity: 3, Flags: "readonly", First: 2, Last: 2, Step: 1, Spec: "RO", ACL: "read slow", Since: "7.2.0", Group: "server",
		Summary: "Where a key lives, and what each copy of it holds", Complexity: "O(1)",
		Args: []Arg{{Name: "key", Type: "key"}}},
	"ds|converged": {Arity: 2, Flags: "readonly", ACL: "admin slow dangerous", Since: "7.2.0", Group: "server",
		Summary: "Whether all copies were proved equal, and what is owed", Complexity: "O(1)"},
	"ds|keys": {Arity: 2, Flags: "readonly", ACL: "admin slow dangerous", Since: "7.2.0", Group: "server",
		Summary: "The keys that can be seen right now, and whether that is all", Complexity: "O(N) where N is the number of keys"},
	"ds|resize": {Arity: -2, Flags: "admin", ACL: "admin slow dangerous", Since: "7.2.0", Group: "server",
		Summary: "Spreads the copies over another number of servers while clients work, or tells how far that is."},
	"ds|scrub": {Arity: -2, Flags: "admin", ACL: "admin slow dangerous", Since: "7.2.0", Group: "server",
		Summary: "The progress of the scrub, which verifies all values on disk. With START, it begins a pass."},
	"ds|routers": {Arity: 2, Flags: "readonly", ACL: "admin slow dangerous", Since: "7.2.0", Group: "server",
		Summary: "The routers of a group: who leads, and what the others lack", Complexity: "O(1)"},
	"ds|lead": {Arity: 3, Flags: "admin", ACL: "admin slow dangerous", Since: "7.2.0", Group: "server",
		Summary: "Hand the lead over to another router", Complexity: "O(1)",
		Args: []Arg{{Name: "router", Type: "integer"}}},
	"ds|help": {Arity: 2, Flags: "loading stale", ACL: "slow", Since: "7.2.0", Group: "server",
		Summary: "Show helpful text about the different subcommands", Complexity: "O(1)"},
}

// comparisons are the conditions of DELEX.
var comparisons = []Arg{
	{Name: "ifeq-value", Type: "string", Token: "IFEQ"}, {Name: "ifne-value", Type: "string", Token: "IFNE"},
	{Name: "ifdeq-digest", Type: "string", Token: "IFDEQ"}, {Name: "ifdne-digest", Type: "string", Token: "IFDNE"},
}
