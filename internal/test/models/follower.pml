/* The follower: one followed key, two nodes, the database's log, and programs that wait. Any process may pause for ever between two steps.
 *
 * Time is counted in bounds. A stamp is the value of clock, and it lasts until the next bound begins. So P8 says that a hit lacks no commit
 * that was visible when the present bound began.
 *
 * bounds: FOLLOWERS=1 BEATS=2 COMMITS=2 BOUNDS=2 MOVES=1 WAITS=0
 * bounds: FOLLOWERS=1 BEATS=2 COMMITS=2 BOUNDS=1 MOVES=0 WAITS=1
 * bounds: FOLLOWERS=1 BEATS=1 COMMITS=2 BOUNDS=0 MOVES=0 WAITS=2
 * bounds: FOLLOWERS=2 BEATS=1 COMMITS=1 BOUNDS=1 MOVES=0 WAITS=0
 * long bounds: FOLLOWERS=2 BEATS=1 COMMITS=1 BOUNDS=0 MOVES=0 WAITS=1
 */
mtype = { Nothing,
	NeedProof,     /* a node serves a followed key only with a proof */
	OwnProof,      /* each node needs one, also for a shard that arrives */
	StampFirst,    /* a proof counts from a stamp that was taken before its heartbeat */
	AwaitVisible,  /* a commit is invalidated only when it is visible */
	AwaitOlder,    /* a start waits for the commits that are logged before the stream */
	FirstFlush,    /* a start flushes */
	LaterStamp,    /* it does not flush only if another follower has proved a stamp from after that wait */
	AwaitArrival,  /* a heartbeat counts only when all before it in the log is invalidated */
	WaitForLater,  /* `follow wait` needs a stamp from after its own request */
	ReplyAfterFlush, /* the reply to Wait needs a heartbeat of the same session */
	OvertakeKeys,  /* a wait that overtakes a commit first invalidates its key */
	AgainForWait,  /* each such wait does that */
	AgainIfVisible, /* and so does the commit's own round */
	WaitWholeBound /* without a reply, Wait takes the bound */
};
#include "rules.h"
#define NONE 255
#define COMMIT 1
#define MESSAGE 2
#define HEARTBEAT(f) (3 + f)

byte log[COMMITS + WAITS + FOLLOWERS * BEATS], end;
byte logged, visible;           /* versions of the row. Its lock lets only one commit be logged and not yet visible */
byte clock = 1, boundBegan = 1;
byte floor;                     /* no hit may be older: P8, and what a wait has promised */
byte value = 0; bit leased, owner, moved;  /* the cache has the first version from the beginning */
byte proof[2];                  /* the newest proved stamp of each node */
byte arrived[FOLLOWERS];        /* heartbeats */
bit flushDue[FOLLOWERS];
byte messages, messageAt, replied;  /* the waiter sends one after the other */

#define PROVEN(node) (proof[node] >= boundBegan)
#define SERVED (PROVEN(owner) || without(NeedProof) || without(OwnProof) && moved)  /* Followed.Unproven */
inline append(entry) { log[end] = entry; end++ }
inline invalidate() { value = NONE; leased = 0 }  /* Table.Invalidate, Table.FlushPrefix */
inline promise(version) { when(version > floor, floor = version) }

active proctype Writer() {
	do
	:: atomic { logged < COMMITS -> logged++; append(COMMIT) }
	   visible = logged
	od
}

active proctype Reader() {      /* Table.grant, the loader, Table.Fill */
	byte loaded;
	do
	:: atomic { SERVED && value == NONE -> leased = 1 }
	   loaded = visible;
	   atomic { when(leased && SERVED, value = loaded); leased = 0; loaded = 0 }
	od
}

proctype Apply(byte f; byte at; byte version) {  /* Stream.Receive, session.apply and session.reply */
	byte waits; bit early;
	do
	:: atomic {                 /* pipeline.overtake, for the last message */
		at < end && log[at] == COMMIT && messageAt > at && waits < messages ->
		when(rule(OvertakeKeys) && (!early || rule(AgainForWait)), invalidate()); early = 1; waits = messages
	   }
	:: atomic { at < end && log[at] == COMMIT && (visible > version || without(AwaitVisible)) ->
		when(!early || rule(AgainIfVisible), invalidate()); early = 0; version++; at++
	   }
	:: atomic { at < end && log[at] == HEARTBEAT(f) -> when(flushDue[f], invalidate()); flushDue[f] = 0; arrived[f]++; at++ }
	:: atomic { at < end && log[at] == HEARTBEAT(1 - f) -> at++ }
	:: atomic { at < end && log[at] == MESSAGE -> when(at == messageAt, waits = messages); at++ }
	:: atomic { waits > replied && (arrived[f] > 0 || without(ReplyAfterFlush)) -> replied = waits }  /* waits.coveredBy */
	od
}

active [FOLLOWERS] proctype Heart() {
	byte f = _pid % FOLLOWERS, older, stamp, sent;
	if
	:: atomic { older = logged; run Apply(f, end, logged) }            /* PostgreSQL's slot begins at the end of the log, */
	   atomic { visible >= older || without(AwaitOlder) -> older = 0 } /* so session.AwaitOlder follows */
	:: atomic { visible < logged ->                                    /* MySQL's stream begins before the commit that is not visible */
		for (older : 0 .. end - 1) { when(log[older] == COMMIT, stamp = older) }
		run Apply(f, stamp, visible); older = 0
	   }
	fi;
	atomic { clock++; stamp = (rule(LaterStamp) -> clock : 1) }        /* heart.planFirstFlush */
	if
	:: proof[0] >= stamp || proof[1] >= stamp
	:: flushDue[f] = rule(FirstFlush)
	fi;
	do                                                                 /* heart.beat */
	:: sent < BEATS -> stamp = clock;
	   atomic { append(HEARTBEAT(f)); sent++ }
	   arrived[f] == sent || without(AwaitArrival);
	   atomic { when(without(StampFirst), stamp = clock); when(stamp > proof[0], proof[0] = stamp) }  /* proof.Table.Prove */
	   atomic { when(MOVES && stamp > proof[1], proof[1] = stamp); stamp = 0 }
	od
}

active proctype Time() {
	byte n;
	do :: atomic { n < BOUNDS -> n++; clock++; boundBegan = clock; promise(visible) } od
}

active proctype Move() {        /* with the value, as leases.pml shows */
	atomic { MOVES -> owner = 1; moved = 1; leased = 0 }
}

active proctype Waiter() {
	byte since, committed, n;
	do
	:: atomic { n < WAITS -> n++; clock++; since = clock; committed = visible }
	   if
	   :: proof[0] >= since || without(WaitForLater) && PROVEN(0)      /* awaitProofs, for `follow wait` */
	   :: atomic { messages++; messageAt = end; append(MESSAGE) }      /* DB.Wait, and a barrier */
	      replied == messages || boundBegan > since || without(WaitWholeBound)
	   fi;
	   atomic { promise(committed); since = 0; committed = 0 }
	od
}

active proctype Check() {       /* any read, at any moment */
	atomic { SERVED && value != NONE -> assert(value >= floor) }
}
