/**
 * Layouts of the txn kernels. Integer literals only: asc and tsc compile it.
 *
 * A BLOCK is one PrewriteRequest or CommitRequest. It holds offsets from its own start and no
 * addresses, so the host can copy it out of the arena while its command waits, and back to any place.
 *
 *   ┌ header ┬ the message ┬ a ROW for each key ┬ secondaries, as in a lock ┬ encoded keys ┐
 *
 * Field n of the message lies at 8 n in the header: a u64, or the u32 offset and length of bytes.
 */
export const TXN_CONTEXT = 8;
export const TXN_COMMIT_START_TS = 16;
export const TXN_COMMIT_TS = 32;
export const TXN_PRIMARY = 24;
export const TXN_START_TS = 32;
export const TXN_LOCK_TTL = 40;
export const TXN_SKIP_CONSTRAINT_CHECK = 48;
export const TXN_ACTIONS = 56;
export const TXN_SIZE = 64;
export const TXN_FOR_UPDATE_TS = 72;
/** Before `txnPrewrite` the host raises it to that of the locks, which is the commit_ts of one phase. */
export const TXN_MIN_COMMIT_TS = 80;
export const TXN_USE_ASYNC_COMMIT = 88;
export const TXN_SECONDARIES = 96;
export const TXN_TRY_ONE_PC = 104;
export const TXN_MAX_COMMIT_TS = 112;
export const TXN_ASSERTION_LEVEL = 120;
/** A u64 of the context, which the host fills in. */
export const TXN_SOURCE = 128;
/* u32 each. */
export const TXN_MESSAGE_BYTES = 136;
export const TXN_COUNT = 140;
export const TXN_ROWS = 144;
export const TXN_KEYS = 148;
/** The flags of all rows together. */
export const TXN_FLAGS = 152;
/** The bytes of all values and secondary keys. */
export const TXN_PAYLOAD_BYTES = 156;
export const TXN_HEADER_BYTES = 160;

/*
 * ROW, 40 bytes. The keys ascend strictly.
 *   +0 offset and length of the encoded key · +8 those of the value · +16 u64 expires_ts
 *   +24 u64 expected for_update_ts · +32 the type of its records · +36 flags
 */
export const TXN_ROW_BYTES = 40;
export const TXN_ROW_VALUE = 8;
export const TXN_ROW_EXPIRES_TS = 16;
export const TXN_ROW_EXPECTED_TS = 24;
export const TXN_ROW_TYPE = 32;
export const TXN_ROW_FLAGS = 36;

/* The first two are the numbers of kvrpcpb.Assertion. */
export const TXN_ASSERTS_EXIST = 1;
export const TXN_ASSERTS_NOT_EXIST = 2;
export const TXN_INSERTS = 4;
/** The transaction must hold a pessimistic lock on the key. */
export const TXN_MUST_HOLD = 16;
export const TXN_IS_PRIMARY = 32;

/*
 * The output of `txnPrewrite` and `txnCommit` is a NOTE for each key, then a write batch.
 * NOTE, 16 bytes: +0 u64 TTL of the new lock · +8 u32 whether the old lock was of a pessimistic transaction
 */
export const TXN_NOTE_BYTES = 16;
export const TXN_NOTE_WAS_PESSIMISTIC = 8;

/** The request is not the common case, or does not fit. The rules of src/store/txn decide it. */
export const TXN_DECLINED = -3;
