/**
 * Error codes: TiKV's and PD's strings where they have one, RUTILE: where they do not.
 * Each has a cause, which docs/reference/errors.md lists, and a remedy, with which messages end.
 */
import { SNAPSHOTS_ADVICE } from "./address/hosts.js";

export interface ErrorCodeInfo {
  readonly cause: string;
  readonly remedy: string;
}

/** No remedy may advise a step that destroys data: the reader's directory may hold the last copy. */
const KEEP = "Keep this directory: it may hold the last copy of its data.";
const DAMAGED =
  `${KEEP} If it is PD's directory, rebuild PD from the stores with rutile ctl pd recover. If it is a ` +
  'store\'s directory, follow "A damaged directory" in docs/operate/recovery.md.';
const DAMAGED_OR_NEWER = `The data is damaged or from another version. ${DAMAGED}`;

export const ERROR_CODES = {
  "KV:Engine:Engine": {
    cause: "The storage engine failed.",
    remedy: "Read the message; check the disk, then restart the store.",
  },
  "KV:Engine:Codec": {
    cause: "Bytes in the engine do not have the expected format.",
    remedy: DAMAGED_OR_NEWER,
  },
  "KV:Codec:Io": {
    cause: "Encoded data is truncated.",
    remedy: DAMAGED_OR_NEWER,
  },
  "KV:Codec:BadPadding": {
    cause: "A key is not in the memcomparable format.",
    remedy: DAMAGED_OR_NEWER,
  },
  "KV:Codec:KeyLength": {
    cause: "A key is too short for its format.",
    remedy: DAMAGED_OR_NEWER,
  },
  "KV:Codec:ValueLength": {
    cause: "A value is too short for its format.",
    remedy: "Start with the settings that the data was written with.",
  },
  "KV:Codec:ValueMeta": {
    cause: "A value has unknown flags.",
    remedy: "Start with the settings and the version that the data was written with.",
  },
  "RUTILE:Engine:Locked": {
    cause: "Another process has the data directory open.",
    remedy: "Stop that process, or choose another --data-dir.",
  },
  "RUTILE:Engine:Corruption": {
    cause: "A file in the data directory is damaged.",
    remedy: DAMAGED,
  },
  "RUTILE:Engine:Format": {
    cause: "This version does not support the data directory's format.",
    remedy: "Use the version that wrote it.",
  },
  "RUTILE:Engine:Unavailable": {
    cause: "The storage library cannot be loaded.",
    remedy: "Install it, or choose another engine.binding.",
  },
  "RUTILE:Engine:Io": {
    cause: "The operating system refused a file operation.",
    remedy: "Check the path, its owner, its permissions and the free space.",
  },
  "RUTILE:Engine:Deadline": {
    cause: "The bundled engine is stalled after a failed flush, or its thread has exited.",
    remedy: "Check the disk and the machine's load, then restart the process.",
  },
  "RUTILE:Engine:Busy": {
    cause: "Too many writes are waiting for the disk.",
    remedy: "Reduce the number of concurrent writes; check the disk's write latency.",
  },
  "RUTILE:Engine:Closed": {
    cause: "The engine is closed, or cannot close yet.",
    remedy: "Release open snapshots and iterators before closing.",
  },
  "RUTILE:ExternalStorage:NotAllowed": {
    cause: "A backup location is malformed or not allowed.",
    remedy: "Correct the location, or add it to backup.allowed-folders or backup.allowed-endpoints.",
  },
  "RUTILE:ExternalStorage:Failed": {
    cause: "A backup file cannot be written or read.",
    remedy: "Check the location that the message names, its credentials and its free space.",
  },
  "KV:SstImporter:WrongKeyPrefix": {
    cause: "A key or range to restore lacks the rewrite rule's prefix.",
    remedy: "Restore the files together with the backupmeta that was written with them.",
  },
  "KV:SstImporter:BadFormat": {
    cause: "A backup file has an unreadable entry.",
    remedy: "Restore into a cluster with the storage.api-version and enable-ttl of the backup.",
  },
  "RUTILE:Net:AddressInUse": {
    cause: "Another process is listening on the port.",
    remedy: "Stop that process, choose another port, or use --port-retry.",
  },
  "RUTILE:Net:Listen": {
    cause: "The operating system refused to listen on the address.",
    remedy: "Check that the address belongs to this machine and that the port may be used.",
  },
  "RUTILE:Tls:Files": {
    cause: "A secret, certificate or private key cannot be used.",
    remedy: "Follow the advice in the message; rutile cert makes a matching set.",
  },
  "RUTILE:Kernel:Unavailable": {
    cause: "The WebAssembly kernels cannot be loaded, or KERNEL has an unknown value.",
    remedy: "Start Node without --jitless, and unset KERNEL. In a checkout, run npm run asbuild.",
  },
  "RUTILE:Log:File": {
    cause: "The log file cannot be opened.",
    remedy: "Make it writable, or choose another --log-file.",
  },
  "RUTILE:Start:ReadyFile": {
    cause: "The ready file cannot be written.",
    remedy: "Make its directory writable, or choose another --ready-file.",
  },
  "RUTILE:Start:Directory": {
    cause: "The data directory belongs to another command.",
    remedy: "Run the command that the message names, or choose another --data-dir.",
  },
  "RUTILE:Start:Insecure": {
    cause: "A member that needs a secret, certificates or access rules was started without them.",
    remedy: "Give them, or start with --insecure.",
  },
  "RUTILE:Start:Restore": {
    cause: "A restore of the data directory has not finished, or cannot begin.",
    remedy: "Follow the advice in the message.",
  },
  "RUTILE:Start:Unsupported": {
    cause: "A setting for security, durability or membership is not supported.",
    remedy: "Follow the advice in the message, and remove that setting.",
  },
  "RUTILE:Start:Child": {
    cause: "A child process exited before it served requests.",
    remedy: "Read the child's last line of output, which is at the end of the message, and the lines before it.",
  },
  "RUTILE:Host:EtcdProgram": {
    cause: "The etcd binary is missing, older than 3.4, or incompatible with the other hosts.",
    remedy: "Install etcd, or set etcd.program to its path.",
  },
  "RUTILE:Host:Join": {
    cause: "This host and the cluster that it joins are incompatible.",
    remedy: "Follow the advice in the message, and run the same command again.",
  },
  "RUTILE:Host:File": {
    cause: "The file HOST is damaged, or from a newer version.",
    remedy: "Start the version that wrote it. Or keep this directory, retire the host, and join with a new --data-dir.",
  },
  "RUTILE:Host:Removed": {
    cause: "This host was removed from its cluster, or was declared lost.",
    remedy: "Keep this directory, and join with a new --data-dir.",
  },
  "RUTILE:Host:Conflict": {
    cause: "The host's directory is a copy, holds a second cluster, or diverged in a split-brain.",
    remedy: "Keep the directory, and follow the advice in the message.",
  },
  "RUTILE:Host:Recover": {
    cause: "This host has no usable copy of PD's data, or a host that seems lost is still running.",
    remedy: "Recover on another host, or rebuild PD with `rutile ctl pd recover --data-dir DIR STORES`.",
  },
  "RUTILE:Pd:Etcd": {
    cause: "PD's etcd does not respond, or refuses requests.",
    remedy: "Check --etcd-endpoints, the certificates, and `etcdctl endpoint health`.",
  },
  "RUTILE:Pd:NameTaken": {
    cause: "Another running PD of this cluster has the same name.",
    remedy: "Give each PD its own --name.",
  },
  "RUTILE:Pd:Move": {
    cause: "PD's data cannot move to etcd, or has moved there already.",
    remedy: "Move a stopped PD to an unused etcd.prefix, then start it with --etcd-endpoints.",
  },
  "KV:Pd:ClusterBootstraped": {
    cause: "PD already has a bootstrapped cluster.",
    remedy: "Nothing to do: the store joins the cluster.",
  },
  "RUTILE:Store:ClusterMismatch": {
    cause: "The data directory and PD belong to different clusters.",
    remedy:
      `${KEEP} Check --pd-endpoints. If PD has lost its data, rebuild it from the stores with ` +
      "rutile ctl pd recover.",
  },
  "RUTILE:Store:NotEmpty": {
    cause: "The data directory holds data, but no store identity.",
    remedy: `${KEEP} Check that --data-dir is the right directory.`,
  },
  "RUTILE:Store:ApiVersionSwitch": {
    cause: "The data was written under another storage.api-version or storage.enable-ttl.",
    remedy:
      "Use the settings that the data was written with. To change them, start a new " +
      "cluster and migrate the data with rutile ctl export and import.",
  },
  "RUTILE:Store:Tombstone": {
    cause: "This store was removed from the cluster.",
    remedy:
      "Give the store another --data-dir: it joins under a new id. Keep the old directory if the " +
      "store was removed by force, since it may then hold data that no other store has.",
  },
  "RUTILE:Store:OldCopy": {
    cause: "The data directory is older than what this store has acknowledged.",
    remedy:
      `${KEEP} Start the store on its newest directory. If that directory is lost and other stores hold ` +
      "its Regions, run rutile ctl store delete ID --force and start the store on another, empty " +
      'directory. If this copy is the newest data left, see "An old copy of a store" in ' +
      `docs/operate/recovery.md. For hosts that have joined each other: ${SNAPSHOTS_ADVICE}.`,
  },
  "RUTILE:Store:Refused": {
    cause: "PD refused to register this store.",
    remedy: "Correct what PD's message names. A duplicated address means that another store uses this address.",
  },
  "RUTILE:Snapshot:Damaged": {
    cause: "A received snapshot file that a region needs is damaged or missing.",
    remedy: `The disk is losing data. ${KEEP} Follow "A damaged directory" in docs/operate/recovery.md.`,
  },
  "KV:Raftstore:EntryTooLarge": {
    cause: "A write exceeds the maximum size of a Raft entry.",
    remedy: "Split the batch, or raise raftstore.raft-entry-max-size on the stores.",
  },
  "KV:Storage:DefaultNotFound": {
    cause: "The value of a committed record is missing.",
    remedy: DAMAGED,
  },
  "KV:Storage:KeyTooLarge": {
    cause: "A key exceeds storage.max-key-size. Encoding makes a transactional key an eighth longer.",
    remedy: "Use shorter keys, or raise storage.max-key-size on the stores.",
  },
  "KV:Storage:TtlNotEnabled": {
    cause: "TTL is not enabled on the stores.",
    remedy:
      "Start a new cluster with --ttl (storage.enable-ttl = true), and " +
      "migrate the data with rutile ctl export and import.",
  },
  "KV:Storage:ApiVersionNotMatched": {
    cause: "The client and the stores use different API versions.",
    remedy:
      "Use connect(), which asks the stores, or set the client's apiVersion to theirs. Only API V2 " +
      "has raw pairs and transactions: start stores with --api-version 2.",
  },
  "KV:Storage:InvalidCf": {
    cause: "The store has no such column family.",
    remedy: "Use default, write or lock; raw clients need default.",
  },
  "KV:Storage:KeyIsLocked": {
    cause: "Another transaction held a lock throughout all retries.",
    remedy: "Retry the transaction; if this happens often, make transactions shorter.",
  },
  "KV:Storage:WriteConflict": {
    cause: "Another transaction has written a key since this transaction began.",
    remedy: "Run the transaction again from its start; transaction(fn) does so by itself.",
  },
  "KV:Storage:AlreadyExist": {
    cause: "The key to be inserted already exists.",
    remedy: "Use put to overwrite it, or another key.",
  },
  "KV:Storage:Deadlock": {
    cause: "The transaction was chosen to fail in a deadlock.",
    remedy: "Run the transaction again; lock keys in the same order everywhere.",
  },
  "KV:Storage:TxnNotFound": {
    cause: "The transaction has no lock: it was committed or rolled back.",
    remedy: "Run the transaction again; keep it shorter than the TTL of its locks.",
  },
  "KV:Storage:AssertionFailed": {
    cause: "A transaction's assertion about a key's existence was false.",
    remedy: "Report this error with its message: it indicates inconsistent data or a bug.",
  },
  "RUTILE:Client:TxnAborted": {
    cause: "Another client rolled the transaction back, because its locks had expired.",
    remedy: "Run the transaction again; transaction(fn) does so by itself.",
  },
  "RUTILE:Client:GcTooEarly": {
    cause: "The versions to be read were deleted by GC, or predate the store.",
    remedy: "Begin a new transaction or snapshot; to read further back, raise PD's gc.life-time.",
  },
  "RUTILE:Client:TxnFinished": {
    cause: "The transaction is already committed or rolled back.",
    remedy: "Begin another transaction.",
  },
  "RUTILE:Client:TxnTooLarge": {
    cause: "A transaction or one of its values is too large.",
    remedy: "Split it, or raise the corresponding limit: txnBytesMax or entryBytesMax.",
  },
  "RUTILE:Client:LockTimeout": {
    cause: "A lock was not available within the allowed wait.",
    remedy: "Roll back and run the transaction again, or allow a longer lockWaitMs.",
  },
  "RUTILE:Client:CommitUndetermined": {
    cause: "A commit was interrupted, or GC has removed its records, so its outcome is unknown.",
    remedy: "Read the transaction's keys to see whether it was committed before you retry it.",
  },
  "RUTILE:Client:PdUnavailable": {
    cause: "No placement driver responded in time.",
    remedy: "Check the PD endpoints, and that PD is running and reachable.",
  },
  "RUTILE:Client:TooManyConnections": {
    cause: "A server had no room for another connection.",
    remedy: "Close unused clients, or raise the server's open-file limit or a store's limits.connections-max.",
  },
  "RUTILE:Client:PdRefused": {
    cause: "PD refused a request.",
    remedy: "See PD's error in the message.",
  },
  "RUTILE:Client:ClusterMismatch": {
    cause: "PD now belongs to another cluster, or the addresses belong to several.",
    remedy: "Create a new client if the cluster was replaced; otherwise check the PD endpoints.",
  },
  "RUTILE:Client:StoreUnavailable": {
    cause: "A store was unreachable or busy throughout all retries.",
    remedy: "Check that the store is running and that its advertised address is reachable from the client.",
  },
  "RUTILE:Client:DiskFull": {
    cause: "A store has no room for writes.",
    remedy: "Free space on the store that the message names; reads and raw deletes still work.",
  },
  "RUTILE:Client:RegionUnavailable": {
    cause: "No store served the region throughout all retries.",
    remedy: "Check that a majority of the region's stores are running; see rutile ctl region.",
  },
  "RUTILE:Client:Timeout": {
    cause: "The operation took longer than its timeout.",
    remedy: "Raise timeoutMs, or look for the reason in the attempts that the message lists.",
  },
  "RUTILE:Client:Aborted": {
    cause: "The caller's AbortSignal fired.",
    remedy: "Nothing to do; a write may have happened.",
  },
  "RUTILE:Client:Undetermined": {
    cause: "The outcome of a raw write is unknown.",
    remedy: "Read the key to see whether the write happened.",
  },
  "RUTILE:Client:Undecodable": {
    cause: "A key or value is not in the view's format, or belongs to a queue.",
    remedy: "Read it as bytes: without .text, .json or .values.",
  },
  "RUTILE:Client:WatchTooOld": {
    cause: "A watch cannot report all changes, because of GC, a restore or a bulk operation.",
    remedy: "Start over with initial: true; to resume from further back, raise PD's gc.life-time.",
  },
  "RUTILE:Client:JobLost": {
    cause: "The job is already finished, or its worker's lease has expired.",
    remedy: "Let the handler return. If workers stall for a long time, raise leaseMs.",
  },
  "RUTILE:Client:WatchUnsupported": {
    cause: "The stores cannot watch these keys.",
    remedy: "Use Rutile's stores; raw pairs also need API V2.",
  },
  "RUTILE:Client:LockLost": {
    cause: "A lock from lock() was released, expired or taken over.",
    remedy: "Stop the work that the lock protects, and acquire the lock again.",
  },
  "RUTILE:Client:InvalidRecord": {
    cause: "A record does not fit its collection's schema, key or indexes.",
    remedy: "Correct the record.",
  },
  "RUTILE:Client:UniqueIndex": {
    cause: "Two records would have the same value in a unique index.",
    remedy: "Use another value, or change the record that has it.",
  },
  "RUTILE:Client:CollectionMismatch": {
    cause: "A collection is deleted, declared otherwise or rebuilding a unique index, or its prefix holds other keys.",
    remedy: "Follow the steps in the message; rutile ctl collection shows what is stored.",
  },
  "RUTILE:Client:NotANumber": {
    cause: "A counter holds no integer, or the sum is too large.",
    remedy: "Use another key, or put an integer there. For a sum beyond ±9,007,199,254,740,991, add a bigint.",
  },
  "RUTILE:Client:OutOfBounds": {
    cause: "A counter would pass its min or max. Nothing was written.",
    remedy: "Add another amount, or try again when the value has changed.",
  },
  "RUTILE:Client:InvalidArgument": {
    cause: "An argument or option is invalid, or does not apply to the call.",
    remedy: "Pass the value that the message describes.",
  },
  "RUTILE:Client:TooManyPending": {
    cause: "The waiting calls exceed the client's memory or limits.",
    remedy: "Await some requests before sending more, or raise the option that the message names.",
  },
  "RUTILE:Client:Refused": {
    cause: "A server refused the request permanently.",
    remedy: "See the server's error in the message.",
  },
  "RUTILE:Client:Protocol": {
    cause: "A server sent a response that violates the protocol.",
    remedy: "Check that the client and server versions are compatible; report the error.",
  },
  "RUTILE:Client:RawRefused": {
    cause: "A raw call could expose or damage transactional keys in API V1.",
    remedy: "Use open() for those keys. Keep raw keys in another cluster, or in one with --api-version 2.",
  },
  "RUTILE:Client:ReadOnly": {
    cause: "A read-only client was asked to write or lock.",
    remedy: "Use a client without readOnly to write or lock.",
  },
  "RUTILE:Client:NoStore": {
    cause: "The path holds no store, and the options forbid creating one.",
    remedy: "Check the path, or open it once without that option.",
  },
  "RUTILE:Client:NodeTooOld": {
    cause: "This version of Node.js is too old.",
    remedy: "Install the version that the message names.",
  },
  "RUTILE:Client:Closed": {
    cause: "The client was closed.",
    remedy: "Close it only after the last operation.",
  },
} as const satisfies Record<string, ErrorCodeInfo>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** Follows the holder in the message of RUTILE:Engine:Locked, if that is a reader. */
export const FOR_READING = " for reading only";
