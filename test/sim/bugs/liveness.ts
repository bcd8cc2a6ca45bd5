/** One bug for each rule by which stores watch each other, and the bugs of hibernation. */
import type { Bug } from "./bug.js";

/** Returns bugs of one file: by name, what is wrong, the text to find, and its replacement. */
function inFile(file: string, bugs: Record<string, [string, string, string]>): Bug[] {
  return Object.entries(bugs).map(([name, [what, find, replace]]) => ({
    name,
    what,
    file: `src/${file}.ts`,
    edits: [{ find, replace }],
  }));
}

export const LIVENESS_BUGS: readonly Bug[] = [
  ...inFile("store/raftstore/liveness/neighbour", {
    lease_without_support: ["a lease goes on when support ends", "if (!this.isBinding)", "if (true)"],
    lease_survives_break: ["a lease comes back with the support", "this.supportSinceMs <= startMs", "true"],
    support_counts_from_answer: ["support counts from its arrival", "this.own.startMs + (stamp - 1)", "nowMs"],
    support_without_margin: ["clocks are taken to run alike", "TRUSTED_SHARE = 0.9", "TRUSTED_SHARE = 1"],
    support_ends_a_tick_early: ["the first tick counts as a whole one", "ticks - 1 >=", "ticks >="],
    shorter_timeout_holds: ["a store ignores the timeout of the other", "beat.timeoutMs / this.own.timeoutMs", "1"],
    late_beat_is_a_restart: ["any other process counts as the newer", "beat.heardStamp > this.metStamp", "true"],
    deaf_store_is_alive: [
      "a store that hears nothing stays alive",
      "beat.heardStamp > this.counted.heardStamp",
      "true",
    ],
    stalled_store_is_alive: [
      "a store whose disk hangs stays alive",
      "beat.isStalled !== this.own.isStalled()",
      "false",
    ],
    all_stalled_are_gone: [
      "leaders move although all disks hang",
      "beat.isStalled !== this.own.isStalled()",
      "beat.isStalled",
    ],
    relief_without_patience: [
      "leaders flee from a fault of all",
      "RELIEF_BEATS = 2 * BEATS_PER_TIMEOUT",
      "RELIEF_BEATS = 1",
    ],
    granted_lease_ignored: [
      "a leader takes its followers' timers for its own",
      "return this._leaseMaxMs;",
      "return Infinity;",
    ],
  }),
  ...inFile("store/raftstore/workers/checkup", {
    full_disk_is_no_ailment: ["a store with a full disk keeps its leaders", "this.deps.isDiskFull()", "false"],
    lost_pd_is_no_ailment: ["a store without PD keeps its leaders", "this.unansweredBeats >= SILENT_BEATS", "false"],
  }),
  ...inFile("store/raftstore/liveness/ailments", {
    sick_leaders_bounce: ["leaders move among stores that are equally sick", "source !== target", "source !== 0"],
  }),
  ...inFile("store/raftstore/fsm/propose", {
    sick_store_takes_leaders: [
      "a leader obeys an order to move to a sick store",
      "ctx.liveness.isSicker(storeId)",
      "false",
    ],
  }),
  ...inFile("store/raftstore/liveness/lease_terms", {
    old_leader_left_early: ["every lease is taken to need support", "message.rejectHint === message.term", "true"],
    resignation_ignored: [
      "followers wait for a leader that has stepped down",
      "rejectHint === this.leaderTerm",
      "false",
    ],
    anybody_resigns: ["any candidate frees the votes", "rejectHint === this.leaderTerm", "true"],
    followers_wait_for_ticks: [
      "followers of a gone store wait for their election timeout",
      "this.leaderStore.lapses > this.lapses",
      "false",
    ],
  }),
  ...inFile("store/raftstore/fsm/failover", {
    rivals_split_vote: ["no candidate gives way", "peer.rawNode.defiesRival(request)", "false"],
    cut_off_leader_stays: ["a leader outlasts its followers' stores", "ctx.liveness.isGone(storeOf(id))", "false"],
    transfer_waits_for_gone_store: ["a transfer outlasts its target", "peer.rawNode.abortTransfer();", ";"],
  }),
  ...inFile("store/raftstore/fsm/applied", {
    lease_outlasts_voters: ["a lease goes on after changes of peers", "peer.lease.revoke(peer.rawNode.round);", ""],
  }),
  ...inFile("store/raftstore/hibernate/agree", {
    silence_wakes_nobody: [
      "followers sleep on when the store of their leader is dead",
      " && message.storeId !== peer.leader?.storeId",
      "",
    ],
  }),
  ...inFile("store/raftstore/peer/peer", {
    lease_outlasts_suspension: [
      "a leader checks its lease by the monotonic clock alone",
      "leaseTimeMs(this.clock)",
      "this.clock.monotonicMs()",
    ],
    lease_lasts_asleep: [
      "the lease of a leader does not end while it hibernates",
      "this.lease.isValid(leaseTimeMs(this.clock))",
      "(this.isHibernating || this.lease.isValid(leaseTimeMs(this.clock)))",
    ],
  }),
  ...inFile("store/raftstore/watchdog/watchdog", {
    pause_is_a_stall: [
      "a pause of the process counts against its disk",
      "Math.min(nowMs - this.markMs, this.gapMaxMs)",
      "nowMs - this.markMs",
    ],
  }),
  ...inFile("store/raftstore/peer/send", {
    leaving_store_takes_leaders: ["a store that stops accepts transfers", " || ctx.peers.isLeaving", ""],
  }),
  ...inFile("pd/server/election/leader_lease", {
    deaf_pd_renews: ["a PD that hears nothing goes on renewing", "this.isUnanswered = true;", ""],
    stretched_lease_cut_short: [
      "a renewal takes back what the one before has promised",
      "this.promisedUntilMs - sentMs",
      "0",
    ],
    late_renewal_counts: [
      "a late renewal replaces a newer one",
      "(record) => this.isOwnBefore(record)",
      "() => this.isOwnBefore(this.record(AFTER_ALL))",
    ],
  }),
  ...inFile("pd/server/election/election_state", {
    renewal_dated_too_early: [
      "a renewal is dated without regard to the drift of clocks",
      "apartMs / (1 - DRIFT)",
      "apartMs",
    ],
  }),
  ...inFile("store/raftstore/store/peers", {
    restart_forgets_granted_lease: ["a restarted peer votes by its new timers", "ctx.grantedLease.owedMs", "0"],
    split_forgets_granted_lease: [
      "a peer that a split creates after a restart votes at once",
      " || hadPredecessor(storage)",
      "",
    ],
  }),
];
