package resp

// handlers holds one handler for each family of commands of a session. A handler owns its family's
// state, and its fields name everything else that it depends on.
type handlers struct {
	// Services that several families use.
	auth    authenticator
	clients clientDirectory

	acl         aclHandler
	client      clientHandler
	cluster     clusterHandler
	config      configHandler
	connection  connectionHandler
	ds          dsHandler
	functions   functionHandler
	info        infoHandler
	keys        keyHandler
	keyspace    keyspaceHandler
	latency     latencyHandler
	migrate     migrateHandler
	monitor     monitorHandler
	pause       pauseHandler
	pubsub      pubsubHandler
	scripts     scriptHandler
	search      searchHandler
	server      serverHandler
	slowLog     slowLogHandler
	sync        syncHandler
	tracking    trackingHandler
	transaction transactionHandler
}

// init connects the handlers to the host, to the parts of the session in c, and to each other. It
// does not allocate.
func (h *handlers) init(host Host, c *call, messages *messageWriter, checks checkRefresher, runner queuedRunner) {
	client, tx := c.client, &h.transaction.tx
	h.clients = clientDirectory{host: host, client: client, replies: c.replies}
	h.auth = authenticator{host: host, client: client, clients: &h.clients, tx: tx}

	h.acl = aclHandler{host: host, auth: &h.auth, clients: &h.clients}
	h.client = clientHandler{newStore: host, auth: &h.auth, clients: &h.clients}
	h.cluster = clusterHandler{host: host}
	h.config = configHandler{host: host}
	h.connection = connectionHandler{host: host, auth: &h.auth, tracking: &h.tracking, tx: tx}
	h.ds = dsHandler{host: host}
	h.functions = functionHandler{host: host}
	h.info = infoHandler{host: host, cluster: &h.cluster}
	h.keys = keyHandler{tx: tx}
	h.keyspace = keyspaceHandler{handlers: h, clock: host, host: host, client: client}
	h.latency = latencyHandler{host: host}
	h.migrate = migrateHandler{host: host, handlers: h, client: client}
	h.monitor = monitorHandler{host: host, client: client}
	h.pause = pauseHandler{host: host, checks: checks}
	h.pubsub = pubsubHandler{host: host, messages: messages}
	h.scripts = scriptHandler{host: host, handlers: h, client: client, stats: c.stats, auth: &h.auth, monitor: &h.monitor, tracking: &h.tracking}
	h.search = searchHandler{host: host}
	h.server = serverHandler{host: host, client: client, cluster: &h.cluster}
	h.slowLog = slowLogHandler{host: host}
	h.sync = syncHandler{host: host}
	h.tracking = trackingHandler{host: host, client: client, tx: tx}
	h.transaction = transactionHandler{handlers: h, client: c.client, stats: c.stats, auth: &h.auth, keys: &h.keys, scripts: &h.scripts, runner: runner}
}

// runFunc executes a command.
type runFunc func(h *handlers, c *call)

// renderFunc appends the reply of a command, given the core's response. It must handle a failed one.
type renderFunc func(h *handlers, b []byte, res response) []byte

// family selects a handler of type H. The command table is shared by all sessions, so its rows use a
// family to bind a method to the handler of whichever session runs the command.
type family[H any] func(*handlers) *H

func (f family[H]) run(method func(*H, *call)) runFunc {
	return func(h *handlers, c *call) { method(f(h), c) }
}

func (f family[H]) render(method func(*H, []byte, response) []byte) renderFunc {
	return func(h *handlers, b []byte, res response) []byte { return method(f(h), b, res) }
}

// stateless adapts a command that depends on nothing but its call.
func stateless(run func(*call)) runFunc { return func(_ *handlers, c *call) { run(c) } }

var (
	aclFamily         = family[aclHandler](func(h *handlers) *aclHandler { return &h.acl })
	clientFamily      = family[clientHandler](func(h *handlers) *clientHandler { return &h.client })
	clusterFamily     = family[clusterHandler](func(h *handlers) *clusterHandler { return &h.cluster })
	configFamily      = family[configHandler](func(h *handlers) *configHandler { return &h.config })
	connectionFamily  = family[connectionHandler](func(h *handlers) *connectionHandler { return &h.connection })
	dsFamily          = family[dsHandler](func(h *handlers) *dsHandler { return &h.ds })
	functionFamily    = family[functionHandler](func(h *handlers) *functionHandler { return &h.functions })
	infoFamily        = family[infoHandler](func(h *handlers) *infoHandler { return &h.info })
	keyFamily         = family[keyHandler](func(h *handlers) *keyHandler { return &h.keys })
	keyspaceFamily    = family[keyspaceHandler](func(h *handlers) *keyspaceHandler { return &h.keyspace })
	latencyFamily     = family[latencyHandler](func(h *handlers) *latencyHandler { return &h.latency })
	monitorFamily     = family[monitorHandler](func(h *handlers) *monitorHandler { return &h.monitor })
	migrateFamily     = family[migrateHandler](func(h *handlers) *migrateHandler { return &h.migrate })
	pauseFamily       = family[pauseHandler](func(h *handlers) *pauseHandler { return &h.pause })
	pubsubFamily      = family[pubsubHandler](func(h *handlers) *pubsubHandler { return &h.pubsub })
	scriptFamily      = family[scriptHandler](func(h *handlers) *scriptHandler { return &h.scripts })
	searchFamily      = family[searchHandler](func(h *handlers) *searchHandler { return &h.search })
	serverFamily      = family[serverHandler](func(h *handlers) *serverHandler { return &h.server })
	slowLogFamily     = family[slowLogHandler](func(h *handlers) *slowLogHandler { return &h.slowLog })
	syncFamily        = family[syncHandler](func(h *handlers) *syncHandler { return &h.sync })
	trackingFamily    = family[trackingHandler](func(h *handlers) *trackingHandler { return &h.tracking })
	transactionFamily = family[transactionHandler](func(h *handlers) *transactionHandler { return &h.transaction })
)
