package main

import (
	"math/rand/v2"
	"slices"
	"time"
)

// families are the rows of a run.
type families struct {
	intent, lease *family // few and small, so that readers and writers meet
	// The large rows need more memory than the nodes have.
	largeIntent, largeLease       *family
	unfenced                      *family // see writeOutsideTx
	storm                         *family // see tagStorm
	pipelined                     *family // see pipelinedDeleter
	followed, followedByTag       *family // see sqlWriter
	queried                       *family // see queryWriter
	hot                           *family // see crowd
	replicated                    *family // see readerOfReplica
	migrated                      *family // see sharedTripper
	rejected                      *family // see stallDisks
	managed                       *family // see managerWriter
	lost                          *family // see readerOfLostRows
	listedIntent, listedLease     *family // see addLists
	deployedIntent, deployedLease *family // see releaseReader
}

func addFamilies(t *table) families {
	return families{
		intent:         t.add(family{name: "intent", level: intentLevel, count: 256, size: 32, tagged: 128, perTag: 8}),
		lease:          t.add(family{name: "lease", level: leaseLevel, count: 256, size: 32, tagged: 128, perTag: 8}),
		largeIntent:    t.add(family{name: "largeintent", level: intentLevel, count: 320, size: 16 << 10, tagged: 160, perTag: 4, shards: crowdedShards}),
		largeLease:     t.add(family{name: "largelease", level: leaseLevel, count: 320, size: 16 << 10, tagged: 160, perTag: 4, shards: crowdedShards}),
		unfenced:       t.add(family{name: "unfenced", level: leaseLevel, count: 32, size: 32}),
		pipelined:      t.add(family{name: "pipelined", level: leaseLevel, count: 256, size: 16, shards: pipelineShards}),
		followed:       t.add(family{name: "followed", level: leaseLevel, count: 64, size: 32}),
		followedByTag:  t.add(family{name: "followedtag", level: leaseLevel, count: 64, size: 32, tagged: 64, perTag: 4}),
		queried:        t.add(family{name: "queried", level: leaseLevel, count: 8, size: 32}),
		rejected:       t.add(family{name: "rejected", level: leaseLevel, count: 32, size: 32}),
		hot:            t.add(family{name: "hot", level: intentLevel, count: 2, size: 32}),
		replicated:     t.add(family{name: "replicated", level: intentLevel, count: 16, size: 32}),
		migrated:       t.add(family{name: "migrated", level: leaseLevel, count: 24, size: 32}),
		managed:        t.add(family{name: "managed", level: leaseLevel, count: 16, size: 32}),
		lost:           t.add(family{name: "lost", level: leaseLevel, count: 48, size: 32}),
		listedIntent:   t.add(family{name: "listedintent", level: intentLevel, count: 16, size: 32, tagged: 16, perTag: 4}),
		listedLease:    t.add(family{name: "listedlease", level: leaseLevel, count: 16, size: 32, tagged: 16, perTag: 4}),
		deployedIntent: t.add(family{name: "deployedintent", level: intentLevel, count: 16, size: 32}),
		deployedLease:  t.add(family{name: "deployedlease", level: leaseLevel, count: 16, size: 32}),
		storm:          t.add(family{name: "storm", level: leaseLevel, count: stormRows, size: 16, tagged: stormRows, perTag: 1, shards: stormShards}),
	}
}

// workload is a step that is repeated during the whole run, except while [run.holdTruces] pauses it.
// It must tolerate every error that a fault can cause.
type workload struct {
	name    string
	workers int
	pause   time.Duration // between two steps of a worker
	// start returns the step of one worker.
	start func(r *run, rng *rand.Rand) (step func())
	// shows are prefixes of figures. A full run fails if one of them has counted nothing.
	shows []string
}

func workloadsOf(o options) []workload {
	const ms = time.Millisecond
	list := []workload{
		{"typed reader", 4, 10 * ms, typedReader, []string{"reads by: the typed client", sweptShards}},
		{"page reader", 2, 10 * ms, pageReader, []string{"reads by: " + valueWithParts}},
		{"reader of lists", 1, 10 * ms, readerOfLists, []string{listHits}},
		{"writer of generations", 1, 100 * ms, generationWriter, []string{"writes: " + updateGeneration, "writes: " + invalidateGeneration}},
		{"reader of two releases", 1, 20 * ms, releaseReader, []string{sideHits}},
		{"writer of two releases", 1, 100 * ms, releaseWriter, []string{"writes: " + updateOfNewField, "writes: " + invalidationOfNewField}},
		{"leaving writer", 1, 500 * ms, leavingWriter, []string{"writes: " + invalidateAfterLeave}},
		{"visitor", 1, 10 * ms, visitor, []string{pageHits, pagesConfirmed}},
		{reusedRequests, 1, 100 * ms, requestReuser, []string{"reads by: " + reusedRequests, leftRequests}},
		{"raw reader", 2, 10 * ms, rawReader, []string{"reads by: lg", "reads by: get"}},
		{"reader of large rows", 1, 50 * ms, largeReader, nil},
		{replicaReader, 1, 30 * ms, readerOfReplica, []string{loadsOnReplica}},
		{sharedTrips, 1, 400 * ms, sharedTripper, []string{loadsInCompany, mixedLoads, tableRewrites}},
		{lostReader, 1, 200 * ms, readerOfLostRows, []string{lostCommits, hitsInNewOne}},
		{"auditor", 1, 50 * ms, auditor, []string{"audits"}},
		{"intent writer", 3, 30 * ms, intentWriter, []string{"writes: " + updateKey, "writes: " + updateTag}},
		{managedWriter, 1, 50 * ms, managerWriter, []string{"writes: " + managedAnnounce, "writes: " + earlyInvalidation, "failed writes: " + uncommittedRead}},
		{"crowd", 1, 6000 * ms, crowd, []string{"writes: " + updateInCrowd}},
		{"lease writer", 2, 30 * ms, leaseWriter, leaseWrites()},
		{"writer of copies", 2, 20 * ms, copyWriter, []string{holderRuns, holderPaused, holderCutOff, holderKilled, holderStarved, earlyReply}},
		{"failing writer", 2, 50 * ms, failingWriter, []string{"failed writes: " + rollback, "failed writes: " + secondTx, "failed writes: " + outsideTx}},
		{"writer with a cut connection", 2, 100 * ms, cutWriter, []string{"failed writes: " + cutAtCommit}},
		{"pipelined deleter", 1, 300 * ms, pipelinedDeleter, []string{pipelinedDeletes}},
		{"plain storer", 2, 20 * ms, plainStorer, []string{storesInDoubt, survivedFence}},
		{followedWriter, 2, 40 * ms, sqlWriter, []string{"writes: " + followedWriter, followedFills}},
		{cachedQueries, 1, 100 * ms, queryWriter, []string{
			"reads by: " + cachedQueries, queryHits, queryWaits, queryMigrations,
			connectorHits, poolHits, connectorsPages, connectorConfirmed, claimedJobs, spinningMemoryHits,
		}},
		{durableKeeper, keepers, 20 * ms, keeper, []string{durableSteps, survivedKillAll}},
		{"prefix flusher", 1, 500 * ms, prefixFlusher, []string{"writes: " + flushOfPrefix}},
		{"flusher of many prefixes", 1, 2000 * ms, manyPrefixFlusher, []string{"writes: " + flushOfManyPrefixes}},
		{"tag storm", 1, 10 * ms, tagStorm, []string{tagBumps}},
		{"mover", 1, 200 * ms, mover, []string{movesDone, movedValues}},
		{"statistics", nodeCount, 500 * ms, statistics(), nil},
	}
	if o.followMariaDB {
		list = slices.DeleteFunc(list, func(w workload) bool { return w.name == cachedQueries })
	}
	if o.bypass {
		list = append(list, workload{"bypassing writer", 1, 100 * ms, bypassingWriter, nil})
	}
	return list
}

// fault is something that happens now and then.
type fault struct {
	name string
	// cause returns when the fault is over. It returns false if the fault did not take place, and is then called again.
	cause func(r *run, rng *rand.Rand) (happened bool)
}

// lane is a series of faults, in rounds that have each of them once, in random order. Faults of different lanes overlap.
type lane struct {
	name string
	calm time.Duration // the average time before each fault
	// The calm goes on until these figures have grown by calmProgress: on a busy machine, faults would otherwise
	// leave the cluster no time to work.
	progress   []string
	keepsTruce bool
	faults     []fault
}

func lanesOf(r *run) []lane {
	// Only this lane may start and stop nodes.
	nodes := lane{name: "nodes", calm: 4 * time.Second, progress: []string{stormWaves}, keepsTruce: true, faults: []fault{
		{"kill of one node", killOne},
		{"kill and quick restart", killAndRestart},
		{"kill of all nodes", killAll},
		{"hung uploads", hangUploads},
		{"pause of a node", pauseOne},
		{"restart of one node", restartOne},
		{"restart of all nodes", restartAll},
	}}
	if r.lab != nil {
		nodes.faults = append(nodes.faults, fault{"partition", partition})
	}
	if r.smallDisk != nil {
		nodes.faults = append(nodes.faults, fault{"nearly full disk", crowdDisk})
	}
	if canDelaySyncs() {
		nodes.faults = append(nodes.faults, fault{"slow disks", slowDisks}, fault{"stall of all disks", stallDisks})
	} else {
		r.Logf("this run has no slow disks, which need strace and root")
	}
	follower := lane{name: "follower", calm: 5 * time.Second, progress: []string{followedFills}, keepsTruce: true}
	if r.hasFollower() {
		follower.faults = []fault{{"kill of the follower", killFollower}, {"pause of the follower", pauseFollower}, {"second follower", replaceFollower}}
	}
	return []lane{
		nodes,
		follower,
		{name: "data", calm: 12 * time.Second, progress: []string{diskHits}, keepsTruce: true, faults: []fault{
			{"flush_all", flushAll},
			{"flush --doubt", flushDoubt},
			{"restart of the database", restartDatabase},
			{"failover", failOver},
		}},
		{name: "replica", calm: 10 * time.Second, progress: []string{loadsOnReplica}, faults: []fault{
			{"lagging replica", pauseReplay},
			{"promoted replica", promoteReplica},
		}},
		{name: "writers", calm: time.Second, faults: writerKills()},
	}
}
