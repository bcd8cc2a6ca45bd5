/**
 * The test that fails with a planted bug, for the bugs that have no seed in found.json. Most of them
 * need a coincidence that random faults rarely produce and a test can arrange.
 */

export interface Catcher {
  /** The test file below `test`, without "_test.ts". */
  readonly file: string;
  /** The beginning of the case's title. */
  readonly title: string;
}

/** Returns the catchers of one test file, from the titles by bug. */
function inFile(file: string, titles: Record<string, string>): [string, Catcher][] {
  return Object.entries(titles).map(([bug, title]) => [bug, { file, title }]);
}

export const CATCHERS: ReadonlyMap<string, Catcher> = new Map([
  ...inFile("golden/raft/raft", {
    ack_before_fsync: "async_crash.txt",
    commit_told_early: "commit_told.txt",
    count_before_durable: "async_single.txt",
  }),
  ...inFile("integration/cli/backup_whole", {
    backup_drops_raw_keys: "API V1: raw keys that look like versions stay",
    backup_keeps_temporary_config: "PD: what lasts comes back",
  }),
  ...inFile("integration/client/txn/late", {
    refusal_settles_earlier_attempt: "a prewrite that arrives just before the fence is the commit",
  }),
  ...inFile("integration/client/txn/mixed_locks", {
    second_phase_without_fence: "a reader has committed the async locks",
  }),
  ...inFile("unit/client/txn/resolver", {
    retries_gc_tears_commit: "a void pessimistic lock says nothing about a prewritten lock",
  }),
  ...inFile("integration/queue/calls", {
    queue_claims_taken_job: "a job that a worker has read ahead",
    queue_finishes_lost_job: "a job is finished once",
  }),
  ...inFile("integration/queue/requests", {
    queue_forgets_doubtful_claims: "a claim whose answer is lost",
  }),
  ...inFile("integration/locks/faults", {
    lock_counts_from_answer: "the default outlasts a renewal of 60 s",
    lock_leaves_without_fence: "a call that has given up",
    lock_next_call_not_placed: "a client stays in the line between two of its calls",
    lock_trusts_pd_time: "a leap of PD's time frees no lock",
  }),
  ...inFile("integration/client/key_modes", {
    delete_range_without_limit: "V1: a limit keeps a call to the first keys",
    increment_moves_expiry: "V2: increments keep the expiry exactly",
  }),
  ...inFile("integration/open/txn/waits", {
    waits_abandoned_lock_stays: "a lock that is granted after its caller has given up",
  }),
  ...inFile("integration/open/one_trip", {
    direct_write_commits_in_past: "both paths answer alike",
    update_ignores_later_write: "an increment does not overwrite",
  }),
  ...inFile("integration/pd/cluster_version", {
    too_old_store_joins: "a store before 0.8.0 is refused",
  }),
  ...inFile("integration/pd/election/lost_data", {
    empty_etcd_founds_cluster: "no PD founds a cluster in an emptied etcd",
  }),
  ...inFile("integration/store/server/feed/raw", {
    ttl_pass_takes_history: "from the first subscription on",
  }),
  ...inFile("integration/store/server/feed/watch", {
    watch_ignores_gc: "a checkpoint that GC has passed",
  }),
  ...inFile("unit/store/raftstore/log/sole", {
    joined_write_not_synced: "values of 1 bytes are written once",
    unapplied_entry_omitted: "an entry that is not applied in its round",
  }),
  ...inFile("unit/pd/old_copy", {
    last_replica_buried: "a store that the copy shows as empty",
    old_pd_trusts_its_ids: "one store that has heard of a later window",
    silent_store_knows_nothing: "ids leap while the only store that knows is down",
  }),
  ...inFile("unit/pd/schedule/checkers", {
    joint_state_for_ever: "a joint state that demotes the leader, while",
  }),
  ...inFile("unit/store/raft/paper", {
    append_without_check: "§5.3 a follower refuses entries whose predecessor",
    commit_old_term: "§5.4.2 only entries of the own term are committed by counting",
    read_before_commit_in_term: "§8 a new leader appends an empty entry",
    read_index_without_quorum: "§8 a read waits for a commit of the term",
    snapshot_overwrites_newer: "§7 a snapshot below a compacted log replaces nothing",
    truncate_on_append: "§5.3 conflicting entries are removed",
    two_changes_in_flight: "change of members: one at a time",
  }),
  ...inFile("unit/store/raftstore/apply/delegate", {
    lost_proposal_acknowledged: "callbacks: another term at the index",
    stale_epoch_applied: "a write for another version is refused",
  }),
  ...inFile("unit/store/raftstore/apply/exec_conf_change", {
    stale_admin_applied: "a refused change answers, changes nothing",
  }),
  ...inFile("unit/store/raftstore/bootstrap", {
    old_store_registers: "a directory of an earlier generation",
  }),
  ...inFile("unit/store/raftstore/liveness/failover", {
    all_stalled_are_gone: "a leader whose disk hangs",
    stalled_store_is_alive: "a leader whose disk hangs",
    cut_off_leader_stays: "a leader that is cut off answers its writes",
    deaf_store_is_alive: "a leader whose store hears nothing",
    granted_lease_ignored: "followers with shorter timers shorten the lease",
    lease_outlasts_voters: "a lease does not outlast the voters",
    lease_survives_break: "a lease does not come back",
    old_leader_left_early: "nobody votes early",
    resignation_ignored: "a leader that has stepped down frees the votes",
    restart_forgets_granted_lease: "a restart with shorter timers",
    rivals_split_vote: "a leader whose store dies",
    split_forgets_granted_lease: "a new peer of a split keeps the promise",
    transfer_waits_for_gone_store: "a transfer to a store that goes",
  }),
  ...inFile("unit/store/raftstore/liveness/step_aside", {
    relief_without_patience: "no leader moves if all stores fall sick",
    sick_store_takes_leaders: "a sick leader steps aside",
  }),
  ...inFile("unit/store/raftstore/liveness/neighbour", {
    late_beat_is_a_restart: "no lease from before a lapse",
    shorter_timeout_holds: "no lease from before a lapse",
    support_counts_from_answer: "no lease from before a lapse",
    support_ends_a_tick_early: "no lease from before a lapse",
    support_without_margin: "no lease from before a lapse",
  }),
  ...inFile("unit/store/raftstore/watchdog/watchdog", {
    pause_is_a_stall: "pauses of the process",
  }),
  ...inFile("unit/store/storage/handover", {
    leaving_store_takes_leaders: "leaders refuse to transfer",
  }),
  ...inFile("unit/pd/election/gap", {
    deaf_pd_renews: "a leader that hears nothing does not renew",
  }),
  ...inFile("unit/pd/election/slow", {
    stretched_lease_cut_short: "a stretched lease is not cut short",
  }),
  ...inFile("integration/pd/election/store", {
    late_renewal_counts: "copies of what takes and renews the lease",
    renewal_dated_too_early: "a renewal that shows late",
  }),
  ...inFile("unit/store/raftstore/marks", {
    lost_log_unnoticed: "a replica that has forgotten entries ends its store",
    split_takes_any_id: "a split is refused for the id of a region",
  }),
  ...inFile("unit/store/raftstore/merge/merge", {
    merge_without_catch_up: "a source replica that lags gets the rest of its log",
  }),
  ...inFile("unit/store/raftstore/peer/txn_hooks", {
    kept_locks_behind_prewrites: "split: writes of the same turn stand in the log",
  }),
  ...inFile("unit/store/raftstore/recovery", {
    recovery_drops_the_tail: "a survivor offers and applies an acknowledged write",
  }),
  ...inFile("unit/store/raftstore/replication", {
    lease_of_old_term: "a new leader serves no read by its lease",
    vote_not_persisted: "a store that lost power after its vote",
  }),
  ...inFile("unit/store/raftstore/snapshot/cluster", {
    unowned_data_deleted: "a crash in a snapshot does not delete data",
    snapshot_overlaps: "a snapshot from before a split does not replace",
  }),
  ...inFile("conformance/engine_cold", {
    made_up_absence: "reads show their snapshot, with caches of 0 bytes",
  }),
  ...inFile("unit/engine/range_cache", {
    page_lacks_later_writes: "every read equals the engine's",
  }),
  ...inFile("unit/store/storage/cold_reads", {
    max_ts_after_fetch: "a read that has waited shows the data",
    rules_rerun_after_handover: "a command that has waited sees the locks",
    rules_rerun_in_another_term: "a command that has waited through a change of leader",
    swap_takes_term_after_fetch: "a swap that has waited is refused",
  }),
  ...inFile("unit/store/storage/raw/versions", {
    swap_reads_across_terms: "a swap is refused if the term changed",
    timestamps_outlive_the_second: "a write gets a timestamp of its own second",
    timestamps_outlive_the_term: "timestamps that were on their way during an election",
    ttl_pass_takes_transactions: "the TTL pass leaves the long values",
    versions_overtake: "a delete does not overtake a long batch",
    version_without_term: "a write is refused if another store has led",
  }),
  ...inFile("unit/store/storage/txn/max_ts", {
    max_ts_estimate_trusted: "nothing commits above a read that is only 1 ms ahead",
  }),
  ...inFile("unit/store/storage/txn/scheduler", {
    latches_not_held: "commands that share a key run one after the other",
    max_ts_of_leader_not_synced: "async commit and 1PC wait until max_ts covers",
  }),
  ...inFile("unit/store/txn/check_secondary_locks", {
    missing_secondary_not_rolled_back: "no lock, none: protected rollback",
  }),
  ...inFile("unit/store/txn/prewrite_check", {
    rolled_back_commits: "commit_ts == start_ts and Rollback or flag R",
  }),
]);
