/**
 * Record layouts of the raft_entry and ready kernels. Integer literals only: asc and tsc compile it.
 * u32 little-endian words; a u64 is its low word, then its high word. Tables are 4-byte aligned.
 *
 *   READIES, ENTRIES ──readyBatch──> one WriteBatch (log, raft state, snapshot states)
 *   target stores ──readyGroup──> ORDER: the messages of a round, store by store
 */

/*
 * ENTRY, 48 bytes: one eraftpb.Entry.
 *   +0 entry_type · +4 sync_log (0 or 1) · +8 term · +16 index · +24 data pointer · +28 length
 *   +32 context pointer · +36 length · +40 encoded size, which the encoder writes · +44 unused
 */
export const ENTRY_BYTES = 48;
export const ENTRY_TYPE = 0;
export const ENTRY_SYNC_LOG = 4;
export const ENTRY_TERM = 8;
export const ENTRY_INDEX = 16;
export const ENTRY_DATA_PTR = 24;
export const ENTRY_DATA_LENGTH = 28;
export const ENTRY_CONTEXT_PTR = 32;
export const ENTRY_CONTEXT_LENGTH = 36;
export const ENTRY_ENCODED_LENGTH = 40;

/** Tag of the field `entries` of eraftpb.Message. */
export const MESSAGE_ENTRIES_TAG = 0x3a;

/*
 * READY, 96 bytes: what one peer persists in this round.
 *   +0 region id · +8 first ENTRY row · +12 entries · u64: +16 cut from · +24 cut to (log indexes
 *   [from, to) are deleted; equal: none) · +32 flags (READY_) · +36 0
 *   u64: +40 term · +48 vote · +56 commit · +64 last index (with READY_RAFT_STATE)
 *   +72 region state pointer · +76 length · +80 apply state pointer · +84 length
 *   +88 snapshot raft state pointer · +92 length (these three with READY_SNAPSHOT)
 * There is no applied index here outside of a snapshot: apply writes it with its data.
 */
export const READY_BYTES = 96;
export const READY_REGION_ID = 0;
export const READY_ENTRY_FIRST = 8;
export const READY_ENTRY_COUNT = 12;
export const READY_CUT_FROM = 16;
export const READY_CUT_TO = 24;
export const READY_FLAGS = 32;
export const READY_TERM = 40;
export const READY_VOTE = 48;
export const READY_COMMIT = 56;
export const READY_LAST_INDEX = 64;
export const READY_REGION_STATE = 72;
export const READY_APPLY_STATE = 80;
export const READY_SNAPSHOT_RAFT_STATE = 88;

export const READY_RAFT_STATE = 1;
export const READY_SNAPSHOT = 2;

/** Longest cut that is written as single deletes; a longer one is one delete-range. */
export const READY_CUT_DELETES_MAX = 64;

/*
 * Keys, after the prefix byte of CF raft. PERSISTED: do not change. Named in codec/keys.ts.
 *   log entry 01 02 id 01 index · raft state 01 02 id 02 · apply state 01 02 id 03
 *   snapshot raft state 01 02 id 04 · region state 01 03 id 01
 */
export const CF_RAFT_PREFIX = 0x72;
export const RAFT_LOG_KEY_BYTES = 20;
export const RAFT_STATE_KEY_BYTES = 12;
