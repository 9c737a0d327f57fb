/* The last copies of a durable value: an owner and its backup are cut off, crash, stop and start, alone or together, and may lose
 * their disks, or the end of their journals. A change makes the next version; 0 is a lost value. The other nodes keep a leader,
 * which may take the shard offline at any time.
 * Assumed: the model backups, for fills, moves and late batches; and that the leader has noticed a node's silence before it
 * ends the session of that node's partner.
 *
 * It shows that no command sees less than a reply has shown, and that the value is lost only with the disks of its owner and of its
 * backup, if it has one. A copy on an intact disk is given up only for a partner that serves and stays.
 *
 * bounds: CHANGES=2 FAULTS=5
 */
mtype = { Nothing,
	SyncOwner,     /* a reply waits for the owner's disk */
	SyncBackup,    /* and for the backup's */
	SyncInherited, /* also for what a new owner has received as the backup */
	AwaitAlone,    /* a silent owner without a backup does not expire */
	AwaitOwner,    /* nor does one whose backup is silent too */
	AwaitBackup,   /* nor does that backup */
	AwaitQuickest, /* nor does a node that has stopped, while its partner is still stopping */
	KeepLast,      /* the leader refuses the Release of such a session */
	NameBoth,      /* TakeOffline names the copy of the backup too */
	NamedCopy,     /* a journal counts only if the State names it */
	DropBackup,    /* an owner that resumes has no backup */
	WithholdRoles, /* a node whose journal is behind does not claim its former session */
	WithholdCopy   /* nor its offline copy */
};
#include "rules.h"
#define NONE 2
#define UP 0
#define CUT 1
#define STOPPING 2
#define DOWN 3
#define STARTING 4

byte owner, backup = 1;  /* the State */
bit offline[2], draining[2];
bit releasing[2];  /* a proposal under way */
byte phase[2], value[2] = 1, disk[2] = 1;
bit broken[2];  /* the journal of its session is lost */
bit behind[2];  /* its journal lacks a change that it has synced */
bit unsynced[2], unsent;
byte newest = 1, shown = 1, faults;

#define HAS_ROLE (owner == n || backup == n)
#define SERVES (owner == n && phase[n] == UP)
#define PARTNER_COUNTS (phase[1 - n] == UP || phase[1 - n] == STOPPING && (!draining[n] || without(AwaitQuickest)))
#define AWAITED (!broken[n] && (owner == n && backup == NONE && rule(AwaitAlone) || \
	owner == n && backup != NONE && !PARTNER_COUNTS && rule(AwaitOwner) || backup == n && !PARTNER_COUNTS && rule(AwaitBackup)))
#define SILENT(n) (phase[n] != UP && phase[n] != STOPPING)
#define WITHHOLDS (behind[n] && (HAS_ROLE && rule(WithholdRoles) || offline[n] && rule(WithholdCopy)))  /* agent.nextWithholding */
#define MAY_FAIL (faults < FAULTS)

inline endSession() {  /* State.endSession */
	assert(broken[n] || backup != NONE && (phase[1 - n] == UP || phase[1 - n] == STOPPING && !draining[n]));
	when(owner == n, owner = backup; when(owner != NONE && rule(SyncInherited), unsynced[owner] = 1));
	backup = NONE; unsent = 0; releasing[n] = 0
}

inline crash(n) { phase[n] = DOWN; value[n] = 0; unsynced[n] = 0; when(owner == n, unsent = 0) }

proctype Node(byte n) {
	do
	:: d_step { SERVES && !unsent && !unsynced[n] -> assert(value[n] >= shown); shown = value[n] }  /* Shard.safe */
	:: d_step { SERVES && newest <= CHANGES ->
		newest++; value[n] = newest; unsent = (backup != NONE); unsynced[n] = rule(SyncOwner)
	   }
	:: d_step { phase[n] <= STOPPING -> disk[n] = value[n]; unsynced[n] = 0 }  /* journalWriter.round */
	:: d_step { SERVES && unsent && phase[backup] == UP -> value[backup] = value[n] }  /* Shard.receive */
	:: d_step { SERVES && unsent && phase[backup] == UP && value[backup] == value[n] &&  /* part.confirm */
	            (disk[backup] == value[n] || without(SyncBackup)) -> unsent = 0
	   }
	:: d_step { SERVES && backup == NONE && phase[1 - n] == UP ->  /* control.promoteNext */
		backup = 1 - n; value[backup] = value[n]; disk[backup] = value[n]
	   }

	:: d_step { MAY_FAIL && phase[n] == UP -> faults++; phase[n] = CUT }
	:: d_step { phase[n] == CUT -> phase[n] = UP }
	:: d_step { MAY_FAIL && phase[n] != DOWN -> faults++; crash(n) }
	:: d_step { MAY_FAIL && phase[n] == DOWN && !broken[n] -> faults++; broken[n] = 1; behind[n] = 0; disk[n] = 0 }
	:: d_step { MAY_FAIL && phase[n] == DOWN && disk[n] > 0 -> faults++; behind[n] = 1; disk[n]-- }
	:: d_step { MAY_FAIL && phase[n] == UP -> faults++; phase[n] = STOPPING; draining[n] = 1 }
	:: d_step { phase[n] == STOPPING -> disk[n] = value[n]; crash(n); releasing[n] = HAS_ROLE }

	:: d_step { HAS_ROLE && SILENT(n) && !AWAITED -> endSession() }  /* Grantor.awaits */
	:: d_step { HAS_ROLE && releasing[n] && (!AWAITED || without(KeepLast)) -> endSession() }  /* Grantor.Keeps */
	:: d_step { owner == n && SILENT(n) && (backup == NONE || SILENT(1 - n)) ->  /* State.applyTakeOffline */
		offline[n] = 1; offline[1 - n] = (backup != NONE && rule(NameBoth));
		assert(backup == NONE || offline[1 - n] || broken[1 - n]);
		owner = NONE; backup = NONE; unsent = 0; releasing[0] = 0; releasing[1] = 0
	   }

	:: d_step { phase[n] == DOWN -> phase[n] = STARTING; value[n] = disk[n] }  /* Dir.Load */
	:: d_step { phase[n] == STARTING && !WITHHOLDS ->
		if
		:: broken[n] -> when(HAS_ROLE, endSession()); offline[n] = 0  /* agent.endPredecessors, State.isGone */
		:: else -> when(owner == n && rule(DropBackup), backup = NONE)  /* State.applyResume */
		fi;
		phase[n] = UP; broken[n] = 0; behind[n] = 0; draining[n] = 0; releasing[n] = 0
	   }
	:: d_step { phase[n] == UP && (offline[n] || offline[1 - n] && without(NamedCopy)) ->  /* State.settle */
		owner = n; unsynced[n] = 1; offline[0] = 0; offline[1] = 0
	   }
	od
}

init {
	atomic { run Node(0); run Node(1) }
	do
	:: d_step { MAY_FAIL -> faults++; crash(0); crash(1) }  /* the power fails */
	od
}
