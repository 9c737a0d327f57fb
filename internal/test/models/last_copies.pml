/* The last copies of a durable value: an owner and its backup are cut off, crash, stop and start, while the other nodes keep a leader.
 * Assumed: the model backups, so a change reaches both copies in one step; and that the leader has noticed a node's silence before it
 * ends the session of that node's partner.
 *
 * It shows that no command sees an older value, and that the value is lost only after its owner and its backup, if it has one, have both
 * crashed, failed to save it, or been silent for the whole wait. Within the wait, a saved copy is given up only for a partner that
 * serves and stays.
 *
 * bounds: CHANGES=2 FAULTS=5
 */
mtype = { Nothing,
	AwaitAlone,   /* a silent owner without a backup does not expire before the wait is over */
	AwaitOwner,   /* nor does one whose backup is silent too */
	AwaitBackup,  /* nor does that backup */
	AwaitQuickest, /* nor does a node that has saved its copy, while its partner is still stopping */
	SaveLast,     /* a node that stops saves its copy and keeps its session, unless its partner serves and stays */
	KeepFile,     /* a start leaves the file, so that it survives a kill */
	LiveMark      /* a file counts only while the session that it names is live */
};
#include "rules.h"
#define NONE 2
#define UP 0
#define CUT 1
#define STOPPING 2
#define DOWN 3
#define STARTING 4

byte owner, backup = 1, session[2] = 1;  /* the State */
byte phase[2], value[2] = 1, file[2], marked[2], loadedMark[2];
bit overdue[2], gone[2];  /* gone: it has done what excuses a loss */
byte newest = 1, faults;
bit excused;

#define HAS_ROLE (owner == n || backup == n)
#define PARTNER_MISSING (phase[1 - n] != UP)
#define PARTNER_COUNTS (phase[1 - n] == UP || phase[1 - n] == STOPPING && (marked[n] != session[n] || without(AwaitQuickest)))
#define AWAITED (owner == n && backup == NONE && rule(AwaitAlone) || \
	owner == n && backup != NONE && !PARTNER_COUNTS && rule(AwaitOwner) || backup == n && !PARTNER_COUNTS && rule(AwaitBackup))
#define MAY_FAIL (owner != NONE && faults < FAULTS)

inline giveUp() {
	gone[n] = 1;
	when(gone[owner] && (backup == NONE || gone[backup]), excused = 1)
}

inline endSession() {  /* State.endSession */
	session[n]++;
	when(owner == n, assert(backup != NONE || excused); owner = backup);
	backup = NONE
}

proctype Node(byte n) {
	do
	:: d_step { owner == n && phase[n] == UP -> assert(value[n] == newest) }
	:: d_step { owner == n && phase[n] == UP && newest <= CHANGES && (backup == NONE || !PARTNER_MISSING) ->
		newest++; value[n] = newest; when(backup != NONE, value[backup] = newest)
	   }
	:: d_step { owner == n && phase[n] == UP && backup == NONE && !PARTNER_MISSING ->  /* control.promoteNext */
		backup = 1 - n; value[backup] = value[n]; gone[backup] = 0; excused = 0
	   }
	:: d_step { MAY_FAIL && phase[n] == UP -> faults++; phase[n] = CUT }
	:: d_step { phase[n] == CUT -> phase[n] = UP; overdue[n] = 0; gone[n] = 0 }
	:: d_step { MAY_FAIL && phase[n] <= STOPPING -> faults++; phase[n] = DOWN; value[n] = 0; giveUp() }
	:: d_step { MAY_FAIL && phase[n] == STARTING -> faults++; phase[n] = DOWN; value[n] = 0; loadedMark[n] = 0 }
	:: d_step { owner != NONE && phase[n] != UP && phase[n] != STOPPING && !overdue[n] -> overdue[n] = 1; giveUp() }
	:: d_step { HAS_ROLE && phase[n] != UP && phase[n] != STOPPING && (overdue[n] || !AWAITED) ->  /* Grantor.awaits */
		assert(marked[n] != session[n] || overdue[n] || phase[1 - n] == UP); endSession()
	   }
	:: d_step { MAY_FAIL && phase[n] == UP -> faults++; phase[n] = STOPPING }
	:: atomic { owner != NONE && phase[n] == STOPPING ->  /* agent.hasLastCopies, member.saveDurable */
		if
		:: HAS_ROLE && (backup == NONE || PARTNER_MISSING) && rule(SaveLast) ->
			if :: file[n] = value[n]; marked[n] = session[n] :: giveUp(); endSession() fi
		:: else -> when(HAS_ROLE, endSession())
		fi;
		phase[n] = DOWN; value[n] = 0
	   }
	:: d_step { phase[n] == DOWN ->  /* member.loadDurable */
		phase[n] = STARTING; value[n] = file[n]; loadedMark[n] = marked[n];
		when(without(KeepFile), file[n] = 0; marked[n] = 0)
	   }
	:: d_step { phase[n] == STARTING ->
		if
		:: loadedMark[n] == session[n] || loadedMark[n] && without(LiveMark) ->  /* State.applyResume */
			session[n]++; when(owner == n, backup = NONE)
		:: else -> when(HAS_ROLE, endSession())  /* agent.endPredecessors */
		fi;
		phase[n] = UP; overdue[n] = 0; gone[n] = 0; loadedMark[n] = 0
	   }
	od
}

init { atomic { run Node(0); run Node(1) } }
