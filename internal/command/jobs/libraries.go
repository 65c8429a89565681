package jobs

// Script stands for the command of a script that has only removed members of a sorted set, and has replied with them.
const Script = "script"

// library describes one way in which a library's workers fetch their jobs.
type library struct {
	fetch   string  // the command, or Script
	key     string  // a glob pattern
	fields  []field // the element is a JSON object that has them all; nil accepts any element
	lacks   field   // the element must not have it, unless it is the zero field
	receipt Receipt
	onClose Receipt // replaces receipt if redeliver-on-close names the key; NoJob keeps it
	// needs limits the row to a pop with these properties, which neither an operator's nor one in a replayed log has.
	needs       Pop
	isAmbiguous bool // see Ambiguous
	isHuey      bool // see OfHuey

	record *record // nil if the library keeps no record of a running job
}

// record describes the command ZADD KEY SCORE NAME, with which a worker takes charge of a job.
type record struct {
	key  string // a glob pattern
	name field  // has the job's name; the zero field stands for the whole element
	// suffixDigits is the number of hexadecimal digits that may follow the name, after a colon.
	suffixDigits int
}

var (
	sidekiqFields = []field{sidekiqID, {name: "class"}}
	sidekiqID     = field{name: "jid"}
	resqueFields  = []field{{name: "class"}, {name: "args"}}
	// Replies of tasks and of remote control have a delivery tag too, but name no task.
	celeryFields = []field{{"headers", "task"}, deliveryTag}
	// Protocol 1 has the task's name in the encoded body. But unlike a reply, its task says where to reply.
	celeryV1Fields = []field{{"properties", "reply_to"}, deliveryTag}
	deliveryTag    = field{"properties", "delivery_tag"}

	celeryRecord = &record{key: "*", name: deliveryTag}       // its key is a setting, and a tag is a UUID
	rqRecord     = &record{key: "rq:wip:*", suffixDigits: 32} // RQ 2 appends the ID of the execution
)

// libraries is the table. The first row that matches applies.
var libraries = []library{
	// Sidekiq, and its scheduler
	{fetch: "brpop", key: "*queue:*", fields: sidekiqFields, receipt: BySignOff},
	{fetch: Script, key: "*schedule", isAmbiguous: true, fields: sidekiqFields, receipt: BySignOff},
	{fetch: Script, key: "*retry", isAmbiguous: true, fields: sidekiqFields, receipt: BySignOff},

	// Resque, whose worker then stores the job under its own name
	{fetch: "lpop", key: "*resque:*queue:*", fields: resqueFields, needs: ByWriter, receipt: ByCommand},
	{fetch: "lpop", key: "*resque:*queue:*", fields: resqueFields, receipt: ByClose},
	// In another namespace, the key and the fields could also be those of Sidekiq, whose workers send no LPOP.
	{fetch: "lpop", key: "*:queue:*", fields: resqueFields, lacks: sidekiqID, needs: ByWriter, receipt: ByCommand},
	{fetch: "lpop", key: "*:queue:*", fields: resqueFields, lacks: sidekiqID, receipt: ByClose},

	// Celery
	{fetch: "brpop", key: "*", isAmbiguous: true, fields: celeryFields, receipt: ByRecord, record: celeryRecord},
	{fetch: "brpop", key: "*", isAmbiguous: true, fields: celeryV1Fields, receipt: ByRecord, record: celeryRecord},

	// RQ; its Queue.compact, which pops from a temporary list; its worker with --burst; and its Queue.pop_job_id
	{fetch: "blpop", key: "rq:queue:*", receipt: ByChildRecord, record: rqRecord},
	{fetch: "lpop", key: "rq:queue:_compact:*", receipt: NoJob},
	{fetch: "lpop", key: "rq:queue:*", needs: AfterHeartbeat, receipt: ByChildRecord, record: rqRecord},
	{fetch: "lpop", key: "rq:queue:*", receipt: ByClose, onClose: ByChildRecord, record: rqRecord},

	// Huey, whose worker then asks whether the task is revoked
	{fetch: "brpop", key: hueyQueue, isHuey: true, receipt: ByCommand, onClose: ByWindow},
	{fetch: "bzpopmin", key: hueyQueue, isHuey: true, receipt: ByCommand, onClose: ByWindow},
	// An operator's pop looks like that of a worker with blocking=False.
	{fetch: "rpop", key: hueyQueue, isHuey: true, receipt: ByClose, onClose: ByWindow},
	{fetch: "zpopmin", key: hueyQueue, isHuey: true, receipt: ByClose, onClose: ByWindow},
	// Its scheduler then pushes each task.
	{fetch: Script, key: hueySchedule, isHuey: true, receipt: ByCommand, onClose: ByWindow},
}

// records has each record of the table once.
var records = []*record{celeryRecord, rqRecord}
