/**
 * Record layouts of the batch_commands kernels. Integer literals only: asc and tsc compile it.
 * All fields are u32 little-endian; an address is an offset into linear memory.
 *
 * One turn of the event loop, from left to right; nothing moves in between:
 *
 *   FRAMES ──decode──> CONTEXTS, COMMANDS, SUBS ──(host checks contexts)──plan──>
 *     GETS (key table) ──(engine multi-get)──collect──> RESPONSES ──encode──> OUT FRAMES
 *     WRITES (rows of writeBatchBuild), REST (commands that are left to the host)
 */

/*
 * FRAME, 32 bytes: one BatchCommandsRequest message.
 *   in   +0 pointer · +4 length · +8 stream (dense index of this turn)
 *   out  +12 status (a BATCH_STATUS) · +16 first command · +20 commands
 */
export const BATCH_FRAME_BYTES = 32;
export const BATCH_FRAME_PTR = 0;
export const BATCH_FRAME_LENGTH = 4;
export const BATCH_FRAME_STREAM = 8;
export const BATCH_FRAME_STATUS = 12;
export const BATCH_FRAME_FIRST = 16;
export const BATCH_FRAME_COUNT = 20;

/** BATCH_STATUS: why a frame was refused; none of its commands is in the table. */
export const BATCH_STATUS_OK = 0;
/** A varint, length or group runs past its end, or a tag is not legal. */
export const BATCH_STATUS_MALFORMED = 1;
/** The numbers of requests and of request ids differ. */
export const BATCH_STATUS_MISMATCH = 2;
/** More requests than BATCH_PARAM_REQUESTS_MAX. */
export const BATCH_STATUS_TOO_MANY = 3;

/*
 * CONTEXT, 96 bytes: one distinct kvrpcpb.Context; commands that follow closely share it.
 *   +0 pointer · +4 length · then low and high words: +8 region id · +16 conf_ver · +24 version
 *   +32 peer id · +40 store id · +48 term · +56 cluster id · +64 api version · +68 keyspace id
 *   +72 flags (BATCH_CONTEXT_) · filled by the host: +76 verdict (BATCH_VERDICT_)
 *   +80 region start pointer · +84 length · +88 region end pointer · +92 length (0 = +inf)
 */
export const BATCH_CONTEXT_BYTES = 96;
export const BATCH_CONTEXT_PTR = 0;
export const BATCH_CONTEXT_LENGTH = 4;
export const BATCH_CONTEXT_REGION_ID = 8;
export const BATCH_CONTEXT_CONF_VER = 16;
export const BATCH_CONTEXT_VERSION = 24;
export const BATCH_CONTEXT_PEER_ID = 32;
export const BATCH_CONTEXT_STORE_ID = 40;
export const BATCH_CONTEXT_TERM = 48;
export const BATCH_CONTEXT_CLUSTER_ID = 56;
export const BATCH_CONTEXT_API_VERSION = 64;
export const BATCH_CONTEXT_KEYSPACE_ID = 68;
export const BATCH_CONTEXT_FLAGS = 72;
export const BATCH_CONTEXT_VERDICT = 76;
export const BATCH_CONTEXT_START_PTR = 80;
export const BATCH_CONTEXT_START_LENGTH = 84;
export const BATCH_CONTEXT_END_PTR = 88;
export const BATCH_CONTEXT_END_LENGTH = 92;

/** The context asks for something that only the slow path knows (replica read, stale read …). */
export const BATCH_CONTEXT_UNUSUAL = 1;

/** The raw commands of this context take the slow path. */
export const BATCH_VERDICT_SLOW = 0;
/** The context matches a region that this store serves. */
export const BATCH_VERDICT_FAST = 1;

/*
 * COMMAND, 152 bytes: one request.
 *   +0 stream · +4 id low · +8 id high · +12 cmd (field number in the oneof, 0 = none or unknown)
 *   +16 body pointer · +20 body length · +24 group (BATCH_GROUP_)
 * Only a command with a group has the rest:
 *   +28 context index · +32 first sub row · +36 sub rows
 *   +40 fields 2 to 15 of its message, 8 bytes each: pointer and length, or low and high word; 0 = absent
 */
export const BATCH_COMMAND_BYTES = 152;
export const BATCH_COMMAND_STREAM = 0;
export const BATCH_COMMAND_ID_LOW = 4;
export const BATCH_COMMAND_ID_HIGH = 8;
export const BATCH_COMMAND_CMD = 12;
export const BATCH_COMMAND_BODY_PTR = 16;
export const BATCH_COMMAND_BODY_LENGTH = 20;
export const BATCH_COMMAND_GROUP = 24;
export const BATCH_COMMAND_CONTEXT = 28;
export const BATCH_COMMAND_SUB_FIRST = 32;
export const BATCH_COMMAND_SUB_COUNT = 36;
/** Field n lies at this offset plus 8 n. */
export const BATCH_COMMAND_FIELDS = 24;
/** Field 2 of a command with one key. In a RawPut the value follows it, as in a sub row. */
export const BATCH_COMMAND_KEY = 40;
/** Field 5 of a RawPut; 0 in all other raw commands. */
export const BATCH_COMMAND_TTL = 64;
/** Field 1001 of a raw write, in the place of field 7. */
export const BATCH_COMMAND_WRITE_ID = 80;

export const BATCH_NO_CONTEXT = 0xffffffff;

/* The groups of batch_commands_table.ts. A command without a group is served alone. */
export const BATCH_GROUP_NONE = 0;
export const BATCH_GROUP_RAW_READS = 1;
export const BATCH_GROUP_RAW_WRITES = 2;
export const BATCH_GROUP_TXN_READS = 3;
export const BATCH_GROUP_TXN_WRITES = 4;

/*
 * SUB, 16 bytes: one key or pair of a command.
 *   +0 key pointer · +4 length · +8 value pointer · +12 length
 */
export const BATCH_SUB_BYTES = 16;
export const BATCH_SUB_VALUE = 8;

/* Field numbers in the oneof of BatchCommandsRequest.Request and .Response. */
export const CMD_KV_GET = 1;
export const CMD_KV_PREWRITE = 3;
export const CMD_KV_COMMIT = 4;
export const CMD_RAW_GET = 13;
export const CMD_RAW_BATCH_GET = 14;
export const CMD_RAW_PUT = 15;
export const CMD_RAW_BATCH_PUT = 16;
export const CMD_RAW_DELETE = 17;
export const CMD_RAW_BATCH_DELETE = 18;
export const CMD_EMPTY = 255;

/*
 * RESPONSE, 32 bytes: one response to encode.
 *   +0 stream · +4 id low · +8 id high · +12 cmd · +16 kind (BATCH_KIND_) · +20 pointer
 *   +24 length · +28 size of the command's message (written by encode)
 */
export const BATCH_RESPONSE_BYTES = 32;
export const BATCH_RESPONSE_STREAM = 0;
export const BATCH_RESPONSE_ID_LOW = 4;
export const BATCH_RESPONSE_ID_HIGH = 8;
export const BATCH_RESPONSE_CMD = 12;
export const BATCH_RESPONSE_KIND = 16;
export const BATCH_RESPONSE_PTR = 20;
export const BATCH_RESPONSE_LENGTH = 24;
export const BATCH_RESPONSE_SIZE = 28;

/** The message of the command is the bytes at pointer; length 0 = an empty message. */
export const BATCH_KIND_BYTES = 0;
/** RawGetResponse with the value at pointer. */
export const BATCH_KIND_VALUE = 1;
/** RawGetResponse with not_found. */
export const BATCH_KIND_NOT_FOUND = 2;
/** RawBatchGetResponse; pointer = first get, length = gets. */
export const BATCH_KIND_PAIRS = 3;
/** A Response without a cmd. */
export const BATCH_KIND_NONE = 4;

/*
 * OUT FRAME, 16 bytes: one BatchCommandsResponse message.
 *   +0 stream · +4 pointer · +8 length · +12 responses
 */
export const BATCH_OUT_BYTES = 16;

/*
 * PARAMS, one record for all four calls; each reads what it needs and writes the results.
 * Capacities are rows. GETS: a slice table of engine keys, a slice table of values of the same
 * length, and a u32 for each get: its command.
 */
export const BATCH_PARAM_BYTES = 256;
export const BATCH_PARAM_FRAMES = 0;
export const BATCH_PARAM_FRAME_COUNT = 4;
export const BATCH_PARAM_CONTEXTS = 8;
export const BATCH_PARAM_CONTEXT_CAPACITY = 12;
export const BATCH_PARAM_CONTEXT_COUNT = 16;
export const BATCH_PARAM_COMMANDS = 20;
export const BATCH_PARAM_COMMAND_CAPACITY = 24;
export const BATCH_PARAM_COMMAND_COUNT = 28;
export const BATCH_PARAM_SUBS = 32;
export const BATCH_PARAM_SUB_CAPACITY = 36;
export const BATCH_PARAM_SUB_COUNT = 40;
export const BATCH_PARAM_REQUESTS_MAX = 44;
/* plan */
export const BATCH_PARAM_KEY_TABLE = 48;
export const BATCH_PARAM_GET_COMMANDS = 52;
export const BATCH_PARAM_GET_CAPACITY = 56;
export const BATCH_PARAM_GET_COUNT = 60;
export const BATCH_PARAM_KEYS = 64;
export const BATCH_PARAM_KEYS_END = 68;
export const BATCH_PARAM_PREFIX = 72;
export const BATCH_PARAM_PREFIX_LENGTH = 76;
export const BATCH_PARAM_WRITES = 80;
export const BATCH_PARAM_WRITE_CAPACITY = 84;
export const BATCH_PARAM_WRITE_COUNT = 88;
/** u32 for each command that is answered when the writes are synced. */
export const BATCH_PARAM_WRITE_COMMANDS = 92;
export const BATCH_PARAM_WRITE_COMMAND_COUNT = 96;
/** u32 for each command that is left to the host. */
export const BATCH_PARAM_REST_COMMANDS = 100;
export const BATCH_PARAM_REST_COUNT = 104;
/** The store's key mode, a BATCH_MODE_; decode and collect read it too. */
export const BATCH_PARAM_MODE = 108;
/** Seconds since the epoch. */
export const BATCH_PARAM_NOW_LOW = 112;
export const BATCH_PARAM_NOW_HIGH = 116;
export const BATCH_PARAM_KEY_MAX = 120;
/** Largest key + value that the hot path writes, bytes. */
export const BATCH_PARAM_ENTRY_MAX = 124;
/* collect */
export const BATCH_PARAM_VALUE_TABLE = 132;
export const BATCH_PARAM_GET_FROM = 136;
export const BATCH_PARAM_GET_DONE = 140;
export const BATCH_PARAM_RESPONSES = 144;
export const BATCH_PARAM_RESPONSE_CAPACITY = 148;
export const BATCH_PARAM_RESPONSE_COUNT = 152;
/* encode */
export const BATCH_PARAM_STREAM_COUNT = 156;
/** Scratch: u32 × (responses + streams + 1). */
export const BATCH_PARAM_ORDER = 160;
/** Responses that are encoded; 0 before the first call, then where the last call stopped. */
export const BATCH_PARAM_ENCODED = 164;
export const BATCH_PARAM_OUT = 168;
export const BATCH_PARAM_OUT_END = 172;
export const BATCH_PARAM_OUT_FRAMES = 176;
export const BATCH_PARAM_OUT_FRAME_CAPACITY = 180;
/** Responses a message, at most. */
export const BATCH_PARAM_MESSAGE_MAX = 184;
/** A message ends with the response that brings it to this size, bytes. */
export const BATCH_PARAM_MESSAGE_BYTES = 188;
/** Encoded fields that end each message (health feedback, load); length 0 = none. */
export const BATCH_PARAM_TAIL = 192;
export const BATCH_PARAM_TAIL_LENGTH = 196;

/* Key modes, numbered as in kvrpcpb.APIVersion. src/store/raw/format.ts has their formats. */
export const BATCH_MODE_V1 = 0;
export const BATCH_MODE_V1TTL = 1;
export const BATCH_MODE_V2 = 2;

/** Most sub rows of a command in a group; the slow path serves longer ones in slices. */
export const BATCH_HOT_KEYS_MAX = 4096;

/** Deepest nesting of groups in a skipped field. */
export const PROTOBUF_DEPTH_MAX = 100;
