package api

// PathSigns returns [Signs] for a GET. A POST has a [SignRequest], and returns [SignNamed].
const PathSigns = "/api/v1/signs"

// Signs says which histories of the database the shards of one node serve.
type Signs struct {
	Cluster    string         `json:"cluster"`
	ShardCount uint32         `json:"shard_count"` // of the cluster
	Shards     map[uint64]int `json:"shards"`      // their number for each sign; the sign 0 is none
}

// SignRequest names the sign of the database's history to all shards of one node, as an lg with that sign would.
type SignRequest struct {
	Cluster string `json:"cluster"`
	Sign    uint64 `json:"sign,string"`
}

// SignNamed counts the shards that have left another history, and those that have refused the sign.
type SignNamed struct {
	Changed int `json:"changed"`
	Refused int `json:"refused"`
}
