package config

// This file declares the flags and their --help texts. Values are read as strings, so that all errors can
// be found before the first is reported. A flag's environment variable is its name with the prefix DS_:
// --max-key is DS_MAX_KEY. Non-default settings are logged at startup, except for the values of flags
// tagged secret. The defaults of the core's settings are in step.DefaultConfig; see coreDefaults.

type logFlags struct {
	Log      string `default:"json" help:"Form of the log on standard error: json or console."`
	LogLevel string `default:"info" help:"Least level that is logged: debug, info, warn or error."`
}

type routerFlags struct {
	Servers         string `placeholder:":7400" help:"Where servers dial in. Default :7400 with a --secret-file. Without one 127.0.0.1:7400, and only loopback addresses are allowed: whoever reaches this port can be a server and is given every value."`
	SecretFile      string `placeholder:"FILE" help:"Holds the secret that the router and its servers prove to each other to know. The router makes it if it is not there. A second line 'requirepass PASSWORD' is the default for --requirepass."`
	Routers         string `placeholder:"HOST:PORT,..." help:"For a store that outlives any machine: where its three routers reach each other. Each is given the same list. Needs a --secret-file that all have."`
	Member          string `placeholder:"N" help:"Which of --routers this one is, 0 … 2."`
	TLSLinks        bool   `name:"tls-links" help:"Encrypt the connections to routers. The secret vouches for both ends: no certificate is needed."`
	Alone           bool   `help:"Have one router again: on the volume of the one that led last, once the other two are stopped."`
	Clients         string `default:":6379" help:"Where clients speak the Redis protocol."`
	Ops             string `default:":8400" help:"HTTP for operators: /healthz, /readyz, /serving, /metrics; on the loopback also /debug/pprof."`
	NumberOfServers string `default:"3" help:"Servers of a new store, 1 … 64. Later, dsctl resize changes it."`
	Duplication     string `default:"1" help:"Copies of each key in a new store beside the first, 0 … 4. Likewise."`
	Databases       string `default:"16" help:"Databases that SELECT takes, 1 … 1024. Kept in every volume."`
	Data            string `default:"/data" help:"Folder of the router's volume (the journal). Losing it loses writes that no server had."`
	Durability      string `default:"always" help:"What the answer to a write waits for. always: each copy has synced it, or the journal. interval, none: each copy has taken it, and syncs it within --sync-interval, or when the system likes. It may change between starts."`
	SyncInterval    string `help:"At most between the syncs of a server with --durability=interval, 10ms … 1h."`
	TLSPort         string `name:"tls-port" placeholder:":6380" help:"Where clients speak it over TLS. --clients=off then closes the other port."`
	TLSCertFile     string `name:"tls-cert-file" placeholder:"FILE" help:"The certificate for that, with those that lead to its authority, in PEM. New files are read without a restart."`
	TLSKeyFile      string `name:"tls-key-file" placeholder:"FILE" help:"Its key."`
	TLSCACertFile   string `name:"tls-ca-cert-file" placeholder:"FILE" help:"The authority that signs clients' certificates."`
	TLSAuthClients  string `name:"tls-auth-clients" placeholder:"yes" help:"Whether clients need a certificate of that authority: yes, no or optional. Default: yes if there is a --tls-ca-cert-file, otherwise no."`
	Requirepass     string `secret:"" placeholder:"PASSWORD" help:"Password of the user default. Empty = he needs none."`
	RequirepassFile string `placeholder:"FILE" help:"Holds that password. Prefer it: more people see the environment."`

	UsersFile     string `placeholder:"FILE" help:"Has the users, as Redis' aclfile. It must exist, and may be empty. ACL SAVE writes its folder."`
	ProtectedMode bool   `help:"Refuse clients from other hosts while the user default needs no password, as Redis does."`

	MaxKey     string `default:"64KiB" help:"Longest key, 1B … 1MiB. A longer one gets an error; the connection stays."`
	MaxValue   string `default:"auto" help:"Longest value, 1B … 64MiB; auto = a 32nd of the memory limit, at most 32MiB. A longer one likewise. 64MiB is too much for a router of 1GiB."`
	MaxClients string `default:"10000" help:"Client connections at a time, 1 … 1000000. Past it a new one gets an error and is closed. The limit of open files may allow fewer, as CONFIG GET maxclients tells."`

	Maxmemory       string `default:"0" help:"Keys and values that the store may hold, each counted once, up to 1PiB; 0 = no limit. --maxmemory-policy says what happens past it."`
	MaxmemoryPolicy string `default:"noeviction" help:"Which keys are evicted: allkeys-lru, allkeys-lfu, allkeys-random, volatile-lru, volatile-lfu, volatile-random, volatile-ttl; noeviction = none: writes are refused."`

	ScriptOperations string `default:"500000" help:"Operations of one run of a script, 1000 … 100000000. Past it it ends with an error, and nothing was done. Nobody else is served meanwhile: the default takes some 50ms."`
	ScriptBytes      string `default:"32MiB" help:"Memory that one run of a script may ask for, 1MiB … 4GiB. Past it likewise."`

	LargeBudget string `default:"auto" help:"Memory of values above 32KiB, 1MiB … 64GiB, at least the longest; auto = a quarter of the memory limit. Half is for what clients send: past it those that cause it are read no further. Half is for answers and repairs, which wait for room."`

	AnswerBudget string `default:"auto" help:"Memory of answers that clients have not taken yet, 1MiB … 64GiB; auto = a 16th of the memory limit, at most 64MiB. The fuller it is, the less each client may ask for before it takes its answers. Large values may pass it by half of --large-budget; past both, who holds most is cut off."`

	Deadline  string `help:"For a copy's answer, 10ms … 1m. Past it a write becomes owed to that copy, and a read goes on without it."`
	Heartbeat string `help:"Between heartbeats to a server, 10ms … 1m."`
	AwayAfter string `help:"Silence after which a server is away, at least twice the heartbeat, at most 10m."`

	Read string `default:"all" help:"Copies that a read asks. all: it repairs those that differ. one: it asks one that has every acknowledged write, which is as current, and faster; --sweep finds those that differ."`

	SlowAfter string `help:"Deadlines missed, 1 … 1000, after which a server is slow: nothing waits for it while other copies will do. A stall counts once in two fifths of the deadline."`
	SlowClean string `help:"Without a missed deadline, after which it is slow no more, 100ms … 10m; never below three deadlines. Each relapse doubles it, up to 16 times."`

	Sweep         string `default:"repair" help:"What is done with copies that differ: repair, compare (only report) or off. With off, deleted and expired keys give their space back only while the store is at its maxmemory."`
	SweepInterval string `help:"Between comparisons of all partitions, 100ms … 24h."`

	ScrubInterval string `help:"Between the end of a scrub pass, which verifies all values on disk, and the next one: 1s … 8760h, or off."`
	ScrubRate     string `help:"Bytes a second that a scheduled scrub pass reads, on all servers together, 64KiB … 64GiB. A value counts as at least 4 KiB."`

	Adopt  bool   `help:"Take over the servers of another journal: this router's volume was lost, or an older one restored. Writes that only the lost one held are lost. It serves nobody until every server has reported."`
	GiveUp string `placeholder:"N,N" help:"Servers, by number, that an adoption does not wait for."`

	JournalBudget string `help:"Keys and values in the journal, on disk, 1MiB … 64GiB. Past it the journal lets go of values that a server has: until they are paid, such writes are on that one disk."`
	TableBudget   string `default:"auto" help:"Memory for notes of what servers are owed (55 bytes and the key each), 1MiB … 64GiB; auto = a quarter of the memory limit. Past it the largest partitions become dirty marks, if a copy that is connected and unmarked has their writes. An eighth above it, writes are BUSY if every copy is away, slow or marked."`
	BufferCap     string `help:"Keys and values that no server has, on disk, 1MiB … 64GiB, at least the longest value; never more than a third of what is free there. Past it writes that no server takes, or only slow ones, are BUSY."`

	logFlags
}

type serverFlags struct {
	Router     string `placeholder:"HOST:PORT,..." help:"Where the router listens for servers. Required. Several addresses, or a name that has several, are tried at once."`
	SecretFile string `placeholder:"FILE" help:"Holds the secret of the router's --secret-file. The server waits until it is there."`
	TLSLinks   bool   `name:"tls-links" help:"Encrypt the connections to routers. The secret vouches for both ends: no certificate is needed."`
	Number     string `placeholder:"N" help:"This server's number, from 0 on. Required. Kept in the volume."`
	Zone       string `placeholder:"NAME" help:"What this server fails together with, such as a rack. Copies of a key are in different zones while there are enough."`
	Ops        string `default:":8400" help:"HTTP for operators: /healthz, /readyz, /metrics; on the loopback also /debug/pprof."`
	Data       string `default:"/data" help:"Folder of the server's volume."`

	MaxMemory string `default:"auto" help:"Memory that this server may use, 32MiB … 1TiB; auto = the memory limit of its container, or the machine's. Half of it is for keys: past that it takes only what makes room, and is owed the rest."`

	logFlags
}
