/* The backup of a shard: one durable key and three sessions. A change is a store, a touch, a delete or an expiry, and makes the
 * next version; 0 is a lost value. Each node sees the State late and skips entries. Proposals and batches arrive late or never.
 * A failed node serves nothing, but may still send and receive. With POWER, syncs take time, and all other nodes crash at once, and
 * resume with what their disks have.
 * Assumed: Raft, that a session ends only after its gates have closed, and the order of a lane.
 *
 * It shows that no command sees less than a reply has shown, and that a value is lost only if a node fails before the
 * cluster has repaired the last failure.
 *
 * bounds: CHANGES=1 FAULTS=2 FILLS=1 MOVES=1 POWER=0
 * bounds: CHANGES=2 FAULTS=1 FILLS=2 MOVES=1 POWER=0
 * bounds: CHANGES=1 FAULTS=1 FILLS=1 MOVES=1 POWER=1
 */
mtype = { Nothing,
	HoldChanges,   /* the reply to a change waits until no receiver lacks it */
	HoldReads,     /* so does the reply to a read of that key */
	SyncOwner,     /* and until the owner's disk has it */
	SyncReceiver,  /* a receiver confirms what its disk has */
	AwaitNext,     /* Next is awaited once it has all keys, because the owner learns late that it has become the backup */
	AwaitState,    /* only the State ends the wait for a silent receiver */
	NeverDrop,     /* an owner can replace its backup, but not give it up */
	FailHeld,      /* held replies fail when the tenure ends */
	SendAgain,     /* a confirmation does not cover a change after its batch */
	FillFirst,     /* Filled is proposed when Next has confirmed all keys */
	NameFill,      /* and names the id of that fill */
	ForgetEnded,   /* the end of a session clears it as Backup and Next */
	ToBackup,      /* and gives its shards to their backups, whatever its entry says */
	CheckID,       /* a shard opens only with values that have the id in the State */
	RefuseFormer,  /* a node refuses batches of epochs up to the last one that it has served */
	DrainFirst,    /* Moved is proposed when the backup has confirmed all changes */
	MoveToBackup   /* and takes effect only if the receiver is the backup */
};
#include "rules.h"
#define NONE 3
#define L(n, m) link[(n) * 3 + (m)]

byte owner, ownerID = 1, backup = 1, backupID = 2, next = NONE, nextID, epoch = 1, ids = 2;  /* the State */
bit ended[3];
byte filled, movedAt, movedTo;  /* proposals under way */

typedef Link { byte id; bit isNext; bit awaited; bit dirty; byte sent; byte sentID; byte sentAt; bit taken }
Link link[9];
byte value[3], id[3], served[3], held[3];
byte disk[3], diskID[3];
bit open[3], leaving[3], failed[3];

byte newest = 1, shown = 1, faults, fills, moves, outages;
bit excused;

#define SERVES (open[n] && !leaving[n] && !failed[n])
#define LACKS(m) (L(n, m).id && (L(n, m).dirty || L(n, m).sentID == L(n, m).id))
#define WAITS(m) (LACKS(m) && (!L(n, m).isNext || L(n, m).awaited && rule(AwaitNext)))
#define UNSYNCED(m) (POWER && (disk[m] != value[m] || diskID[m] != id[m]))
#define PENDING (WAITS(a) || WAITS(b) || UNSYNCED(n) && rule(SyncOwner))
#define show(v) when(v > shown, shown = v)
#define adopt(m, i) when(id[m] != i, id[m] = i; value[m] = 0)
#define WANTED(m) (owner != n -> 0 : (backup == m -> backupID : (next == m -> nextID : 0)))

inline follow(m) {
	when(L(n, m).id != WANTED(m), L(n, m).id = WANTED(m); L(n, m).awaited = 0;
		L(n, m).dirty = (owner == n && m == next || m == backup && open[n]));
	L(n, m).isNext = (owner == n && m == next);
	when(!L(n, m).isNext, L(n, m).awaited = 0)
}

inline endCall(n, m) { L(n, m).sent = 0; L(n, m).sentID = 0; L(n, m).sentAt = 0; L(n, m).taken = 0 }

#define TOWARDS(m) \
	:: d_step { L(n, m).id && L(n, m).dirty && !L(n, m).sentID ->  /* part.appendSection */ \
		L(n, m).dirty = 0; L(n, m).sent = value[n]; L(n, m).sentID = L(n, m).id; L(n, m).sentAt = served[n] } \
	:: d_step { L(n, m).sentID && !L(n, m).taken && L(n, m).sentID >= id[m] &&  /* Shard.receive */ \
	            (!open[m] && L(n, m).sentAt > served[m] || without(RefuseFormer)) -> \
		adopt(m, L(n, m).sentID); value[m] = L(n, m).sent; L(n, m).taken = 1 } \
	:: d_step { L(n, m).taken && (!UNSYNCED(m) || without(SyncReceiver)) ->  /* part.confirm */ \
		when(without(SendAgain), L(n, m).dirty = 0); endCall(n, m) } \
	:: d_step { L(n, m).sentID ->  /* link.send fails */ \
		when(rule(AwaitState) && L(n, m).sentID == L(n, m).id, L(n, m).dirty = 1); endCall(n, m) } \
	:: d_step { owner == n && open[n] && fills < FILLS && !ended[m] && backup != m ->  /* State.setNext */ \
		fills++; ids++; next = m; nextID = ids } \
	:: d_step { L(n, m).isNext && !L(n, m).awaited -> L(n, m).awaited = 1 }  /* part.confirm, after the last key */ \
	:: d_step { L(n, m).isNext && L(n, m).awaited && (!LACKS(m) || without(FillFirst)) ->  /* Store.Filled */ \
		filled = L(n, m).id } \
	:: d_step { SERVES && moves < MOVES && L(n, m).id && !L(n, m).isNext -> moves++; leaving[n] = 1 } \
	:: d_step { leaving[n] && L(n, m).id && !L(n, m).isNext && (!PENDING || without(DrainFirst)) ->  /* Store.Settled */ \
		movedAt = served[n]; movedTo = m }

proctype Node(byte n, a, b) {
	do
	:: d_step { SERVES ->  /* a read: Wait.AddKey */
		assert(value[n] >= shown || value[n] == 0 && excused);
		assert(PENDING || backup == NONE || value[backup] == value[n]);  /* no change turns up later */
		if :: PENDING && rule(HoldReads) -> held[n] = value[n] :: else -> show(value[n]) fi
	   }
	:: d_step { SERVES && newest <= CHANGES ->
		newest++; value[n] = newest; L(n, a).dirty = (L(n, a).id != 0); L(n, b).dirty = (L(n, b).id != 0);
		if :: rule(HoldChanges) -> held[n] = newest :: else -> show(newest) fi
	   }
	:: d_step { UNSYNCED(n) -> disk[n] = value[n]; diskID[n] = id[n] }  /* journalWriter.round */
	:: d_step { held[n] && !PENDING -> show(held[n]); held[n] = 0 }
	:: d_step {  /* Store.Assume, by the newest State */
		when(owner != n, open[n] = 0; leaving[n] = 0; when(rule(FailHeld), held[n] = 0));
		follow(a); follow(b);
		when(owner == n && served[n] != epoch, when(rule(CheckID), adopt(n, ownerID));
			open[n] = 1; leaving[n] = 0; served[n] = epoch)
	   }
	:: d_step { without(NeverDrop) && owner == n && failed[n] && PENDING -> backup = NONE }
	:: d_step { leaving[n] && owner == n && served[n] == epoch -> epoch++ }  /* Cancel */
	:: d_step { !failed[n] && faults < FAULTS ->
		faults++; failed[n] = 1;
		when(backup == NONE || failed[a] && !ended[a] || failed[b] && !ended[b], excused = 1)
	   }
	:: atomic { failed[n] && !ended[n] ->  /* State.endSession */
		ended[n] = 1;
		when(rule(ForgetEnded) && backup == n, backup = NONE; backupID = 0);
		when(rule(ForgetEnded) && next == n || owner == n, next = NONE; nextID = 0);
		if
		:: owner == n ->
			if
			:: backup != NONE && !ended[backup] && rule(ToBackup) -> owner = backup; ownerID = backupID
			:: else -> ids++; ownerID = ids; if :: !ended[a] -> owner = a :: !ended[b] -> owner = b fi
			fi;
			backup = NONE; backupID = 0; epoch++
		:: else
		fi
	   }
	TOWARDS(a)
	TOWARDS(b)
	od
}

init {
	byte t;
	atomic {
		value[0] = 1; value[1] = 1; id[0] = 1; id[1] = 2; open[0] = 1; served[0] = 1; L(0, 1).id = 2;
		disk[0] = 1; disk[1] = 1; diskID[0] = 1; diskID[1] = 2;
		run Node(0, 1, 2); run Node(1, 0, 2); run Node(2, 0, 1)
	}
	do
	:: d_step { filled && next != NONE && (filled == nextID || without(NameFill)) ->  /* control.promoteNext */
		backup = next; backupID = nextID; next = NONE; nextID = 0; filled = 0
	   }
	:: d_step { movedAt == epoch && !ended[movedTo] && (backup == movedTo || without(MoveToBackup)) ->  /* State.applyMoved */
		backup = owner; owner = movedTo; t = ownerID; ownerID = backupID; backupID = t; t = 0;
		next = NONE; nextID = 0; epoch++; movedAt = 0; movedTo = 0
	   }
	:: d_step { outages < POWER ->
		outages++;
		for (t : 0 .. 8) {
			when(link[t].sentID && link[t].sentID == link[t].id, link[t].dirty = 1); endCall(t / 3, t % 3);
			when(!failed[t / 3], link[t].id = 0; link[t].isNext = 0; link[t].awaited = 0; link[t].dirty = 0)
		}
		for (t : 0 .. 2) { when(!failed[t], value[t] = disk[t]; id[t] = diskID[t]; open[t] = 0; leaving[t] = 0; held[t] = 0) }
		t = 0; next = NONE; nextID = 0;
		when(!failed[owner], backup = NONE; backupID = 0; epoch++)  /* State.applyResume */
	   }
	od
}
