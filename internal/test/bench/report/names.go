package report

// The experiments, in the order of the page.
const (
	Headline = "headline"
	Large    = "large"
	Latency  = "latency"
	Quiet    = "quiet"
	Crowds   = "crowds"
	TLS      = "tls"
	Overload = "overload"
	Memory   = "memory"
	Full     = "full"
	Share    = "share"
	Shift    = "shift"
	Pauses   = "pauses"
	EqualRSS = "equalrss"
	TierOn   = "tieron"
	DiskHits = "diskhits"
	Tenfold  = "tenfold"
	Restart  = "restart"
	Rolling  = "rolling"
	Move     = "move"
	Takeover = "takeover"
	Updates  = "updates"
	Storm    = "storm"
	Deaths   = "deaths"
)

// Measures. Times are in microseconds, memory is in bytes, and shares go from 0 to 1.
const (
	KeysPerSecond = "keys/s"
	CPU           = "cpu_us"       // of the server, for each key
	Busy          = "busy"         // share of its core that the server used; well below 1, the load was the limit
	LoadForeign   = "load_foreign" // share of the generator's core that other processes used
	Foreign       = "foreign"      // share of the server's core that other processes used
	P50           = "p50_us"
	P99           = "p99_us"
	P999          = "p999_us"
	Max           = "max_us"

	// Of open loops.
	Rate = "rate"    // requests a second that were due
	Kept = "kept"    // 1 if the server kept up
	Late = "late_us" // the generator's own delay, at its 99th percentile

	// Of overload, in requests a second.
	Capacity       = "capacity"
	Goodput        = "goodput"
	GoodputWithout = "goodput_without" // of a server that rejects nothing
	InTime         = "in_time"         // values and rejections

	RSS      = "rss"
	Overhead = "overhead" // of an item, beyond key and value
	Limit    = "limit"    // that the server was given
	Items    = "items"
	Held     = "held" // bytes in the cache, without the server's own
	Refused  = "refused"
	Lost     = "lost"   // share of keys that were missed
	Closed   = "closed" // connections of a crowd that the server closed
	Hits     = "hits"   // share of requests

	Collections = "collections"
	PauseMax    = "pause_max_us"
	PauseP50    = "pause_p50_us"

	// Of the disk tier, restarts and moves.
	OnDisk     = "disk_bytes"
	FromDevice = "device_bytes" // read for each disk hit, past the page cache
	Stopping   = "stop_us"      // from the signal until the process has ended
	Took       = "took_us"
	HitsBefore = "hits_before"
	HitsWorst  = "hits_worst"  // in any second
	Failed     = "failed"      // reads, or updates
	Affected   = "affected"    // share of the reads of the worst second that were slow or no hits
	Moved      = "moved_bytes" // keys and values
	P99Before  = "p99_before_us"

	// Of a database and the cache in front of it.
	Postgres = "postgres"  // major version
	WAL      = "wal_bytes" // for each update
	Loads    = "loads/s"   // from the database, by readers
	Written  = "updates/s" // beside readers

	// After a writer's death, in milliseconds from the start of the intent.
	Cached   = "cached_ms"   // until the cache answered again
	Awaited  = "awaited_ms"  // of that, until a reader could fence
	Fencing  = "fencing_ms"  // the fence
	Filling  = "filling_ms"  // load and fill
	Unfenced = "unfenced_ms" // how long a key was watched that no reader could fence
)

// Cases.
const (
	Get50     = "get, 50 connections"
	Get1000   = "get, 1000 connections"
	Pipelined = "get, 16 pipelined"
	Multiget  = "multiget of 32"
	Set50     = "set, 50 connections"
	SetPiped  = "set, 16 pipelined"
	GetSized  = "get"
	SetFull   = "set into a full cache"
	MetaPiped = "mg, 16 pipelined"

	LeasedHit   = "leased hit, 16 pipelined"
	Cycle       = "cycle, 16 pipelined"
	IntentCycle = "cycle with an intent, 16 pipelined"

	ThreeNodes = "three nodes"
	NoRing     = "without io_uring"
	WithLease  = "lg"

	Peak     = "peak"
	OwnLoad  = "share of its own peak"
	SameLoad = "share of the lowest peak"

	NoCrowd = "nobody else"
	Idling  = "idle"
	WithTLS = "with TLS"

	WithTier  = "with disk"
	NoTier    = "memory alone"
	PageCache = "files in the page cache"
	Device    = "files not in the page cache"
	CleanStop = "clean stop"
	Killed    = "kill -9"
	Sender    = "sender"
	Receiver  = "receiver"

	Bare      = "UPDATE alone"
	AtLease   = "lease level"
	AtIntent  = "intent level"
	NoWriters = "no writers"

	AnyRow      = "any row"
	AnyRowBatch = "any row, pgxfence.Batch"
	AnyRowExec  = "any row, pgxfence.Exec"
	AnyRowAuto  = "any row, pgxfence.Exec beside autocommit"
	AnyRowPgx   = "any row, pgxfence"
	OneShard    = "rows of one shard"
	OneRow      = "one row"
	WithFencer  = "with a Fencer"
	NoFencer    = "without"
)
