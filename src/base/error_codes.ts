/**
 * Error codes: TiKV's and PD's strings where they have one, RUTILE: where they do not.
 * Each has a cause and a remedy, which the command line prints and docs/reference/errors.md lists.
 */
import { SNAPSHOTS_ADVICE } from "./address/hosts.js";

export interface ErrorCodeInfo {
  readonly cause: string;
  readonly remedy: string;
}

/** No remedy may advise a step that destroys data: the reader's directory may hold the last copy. */
const KEEP = "Keep this directory: it may hold the last copy of its data.";
const DAMAGED =
  `${KEEP} If it is PD's, rebuild PD from the stores with rutile ctl pd recover. If it is a ` +
  'store\'s, follow "A damaged directory" in docs/operate/recovery.md.';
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
    cause: "Encoded bytes end too early.",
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
    cause: "A value is too short for the format of storage.api-version and enable-ttl.",
    remedy: "Start with the settings that the data was written with.",
  },
  "KV:Codec:ValueMeta": {
    cause: "A value has flags that this version does not know.",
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
    cause: "The data directory was written in a format that this version does not know.",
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
    cause: "The npm RocksDB binding holds a write back after a failed flush, or its worker has ended.",
    remedy: "Check the disk and the machine's load, then restart the process.",
  },
  "RUTILE:Engine:Busy": {
    cause: "More bytes of writes wait for the disk than allowed.",
    remedy: "Send less at once; check the disk's write latency.",
  },
  "RUTILE:Engine:Closed": {
    cause: "The engine is closed, or cannot close yet.",
    remedy: "Release open snapshots and iterators before closing.",
  },
  "RUTILE:ExternalStorage:NotAllowed": {
    cause: "The location of a backup is malformed, or the store's configuration does not allow it.",
    remedy: "Correct it, or add it to backup.allowed-folders or backup.allowed-endpoints.",
  },
  "RUTILE:ExternalStorage:Failed": {
    cause: "A file of a backup cannot be written or read, in a folder or in S3.",
    remedy: "Check the location that the message names, its credentials and its free space.",
  },
  "KV:SstImporter:WrongKeyPrefix": {
    cause: "A key of a backup, or the range of its download, does not begin as the rewrite rule says.",
    remedy: "Restore the files together with the backupmeta that was written with them.",
  },
  "KV:SstImporter:BadFormat": {
    cause: "A file of a backup has an entry that this cluster could not read.",
    remedy: "Restore into a cluster with the storage.api-version and enable-ttl of the backup.",
  },
  "RUTILE:Net:AddressInUse": {
    cause: "Another process listens on the port.",
    remedy: "Stop that process, choose another port, or use --port-retry.",
  },
  "RUTILE:Net:Listen": {
    cause: "The operating system refused to listen on the address.",
    remedy: "Check that the address belongs to this machine and that the port may be used.",
  },
  "RUTILE:Tls:Files": {
    cause: "A certificate or private key cannot be used; the message names the file.",
    remedy: "Do what the message says; rutile cert makes a matching set.",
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
    cause: "The data directory was made by another command, and this one cannot serve its data.",
    remedy: "Run the command that the message names, or choose another --data-dir.",
  },
  "RUTILE:Start:Restore": {
    cause: "A restore of the data directory has not finished, or cannot begin.",
    remedy: "Follow the advice in the message.",
  },
  "RUTILE:Start:Unsupported": {
    cause:
      "A new member's configuration asks for security, durability or membership by a setting that Rutile does not use.",
    remedy: "Follow the advice in the message, and remove that setting.",
  },
  "RUTILE:Start:Child": {
    cause: "A process that this one started ended before it served requests.",
    remedy: "Read its last line, which the message ends with, and the lines above.",
  },
  "RUTILE:Host:EtcdProgram": {
    cause: "A host has no etcd binary of version 3.4 or newer, or one that is incompatible with the others.",
    remedy: "Install etcd, or name the program in etcd.program.",
  },
  "RUTILE:Host:Join": {
    cause: "This host and the cluster that it joins are incompatible.",
    remedy: "Do what the message says, and run the same command again.",
  },
  "RUTILE:Host:File": {
    cause: "The file HOST in PD's directory is damaged, or is of a newer version.",
    remedy: "Start the version that wrote it. Or keep this directory, retire the host, and join with a new --data-dir.",
  },
  "RUTILE:Host:Removed": {
    cause: "This host was removed from its cluster, or was declared lost.",
    remedy: "Keep this directory, and join with a new --data-dir.",
  },
  "RUTILE:Host:Conflict": {
    cause:
      "This host's directory is a copy of another, has a second cluster, or was on the other side of a split-brain.",
    remedy: "Keep the directory, and do what the message says.",
  },
  "RUTILE:Host:Recover": {
    cause: "This host has no usable copy of PD's data, or a host that seems lost still runs.",
    remedy: "Recover on another host, or rebuild PD with `rutile ctl pd recover --data-dir DIR STORES`.",
  },
  "RUTILE:Pd:Etcd": {
    cause: "The etcd that holds PD's data does not answer, or refuses.",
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
    cause: "The data directory belongs to another cluster than PD.",
    remedy:
      `${KEEP} Check --pd-endpoints. If PD has lost its data, rebuild it from the stores with ` +
      "rutile ctl pd recover.",
  },
  "RUTILE:Store:NotEmpty": {
    cause: "The data directory holds data, but no store identity.",
    remedy: `${KEEP} Check that --data-dir names the right one.`,
  },
  "RUTILE:Store:ApiVersionSwitch": {
    cause: "The data was written under another storage.api-version or storage.enable-ttl.",
    remedy:
      "Set them as they were when the data was written. To change them, start a new cluster and " +
      "carry the data over with rutile ctl export and import.",
  },
  "RUTILE:Store:Tombstone": {
    cause: "This store was removed from the cluster; PD keeps its id as a tombstone.",
    remedy:
      "Give the store another --data-dir: it joins under a new id. Keep the old directory if the " +
      "store was removed by force, since it may then hold data that no other store has.",
  },
  "RUTILE:Store:OldCopy": {
    cause: "The data directory is older than what this store has acknowledged.",
    remedy:
      `${KEEP} Start the store on its newest directory. If that is lost and other stores hold its ` +
      "Regions, run rutile ctl store delete ID --force and start it on another, empty directory. If " +
      'this copy is the newest data left, see "An old copy of a store" in docs/operate/recovery.md. ' +
      `For hosts that have joined each other: ${SNAPSHOTS_ADVICE}.`,
  },
  "RUTILE:Store:Refused": {
    cause: "PD refused to register this store.",
    remedy: "Read PD's message: another store may use this address or this data directory.",
  },
  "RUTILE:Snapshot:Damaged": {
    cause: "The file of a received snapshot, which a region needs, is damaged or missing.",
    remedy: `The disk loses data. ${KEEP} Follow "A damaged directory" in docs/operate/recovery.md.`,
  },
  "KV:Raftstore:EntryTooLarge": {
    cause: "One write is larger than a raft entry may be.",
    remedy: "Split the batch, or raise raftstore.raft-entry-max-size on the stores.",
  },
  "KV:Storage:DefaultNotFound": {
    cause: "A committed record points to a value that is not in the store.",
    remedy: DAMAGED,
  },
  "KV:Storage:KeyTooLarge": {
    cause: "A key is longer than storage.max-key-size. That of a transaction counts with its encoding, an eighth more.",
    remedy: "Use shorter keys, or raise storage.max-key-size on the stores.",
  },
  "KV:Storage:TtlNotEnabled": {
    cause: "A TTL was given, but the stores do not keep TTLs.",
    remedy:
      "Start a new cluster with --ttl (storage.enable-ttl = true), and carry the data over with " +
      "rutile ctl export and import.",
  },
  "KV:Storage:ApiVersionNotMatched": {
    cause: "The client and the stores use different API versions.",
    remedy:
      "Use connect(), which asks the stores, or set the client's apiVersion to theirs. Only API V2 " +
      "has raw pairs and transactions: start stores with --api-version 2 --ttl.",
  },
  "KV:Storage:InvalidCf": {
    cause: "The store has no such column family.",
    remedy: "Use default, write or lock; raw clients need default.",
  },
  "KV:Storage:KeyIsLocked": {
    cause: "Another transaction held a lock for as long as the client may retry.",
    remedy: "Run the transaction again; if it happens often, make transactions shorter.",
  },
  "KV:Storage:WriteConflict": {
    cause: "Another transaction has written a key since this one began.",
    remedy: "Run the transaction again from its start; transaction(fn) does so by itself.",
  },
  "KV:Storage:AlreadyExist": {
    cause: "A key that was to be inserted has a value.",
    remedy: "Use put to overwrite it, or another key.",
  },
  "KV:Storage:Deadlock": {
    cause: "Transactions wait for each other's locks; this one was chosen to fail.",
    remedy: "Run the transaction again; lock keys in the same order everywhere.",
  },
  "KV:Storage:TxnNotFound": {
    cause: "The transaction no longer has a lock: it was committed, or another client rolled it back.",
    remedy: "Run the transaction again; keep it shorter than the TTL of its locks.",
  },
  "KV:Storage:AssertionFailed": {
    cause: "A key existed or was missing, contrary to what the transaction knew.",
    remedy: "Report it with the message: it hints at inconsistent data or a bug.",
  },
  "RUTILE:Client:TxnAborted": {
    cause: "Another client rolled the transaction back, because its locks had expired.",
    remedy: "Run the transaction again; transaction(fn) does so by itself.",
  },
  "RUTILE:Client:GcTooEarly": {
    cause: "GC has deleted old versions that the transaction or snapshot must see, or they are older than the store.",
    remedy: "Begin a new one; to read further back, raise PD's gc.life-time.",
  },
  "RUTILE:Client:TxnFinished": {
    cause: "The transaction is already committed or rolled back.",
    remedy: "Begin another transaction.",
  },
  "RUTILE:Client:TxnTooLarge": {
    cause: "A transaction or one of its values is too large.",
    remedy: "Split it, or raise the option that bounds it: txnBytesMax or entryBytesMax.",
  },
  "RUTILE:Client:LockTimeout": {
    cause: "A lock was not available within the allowed wait.",
    remedy: "Roll back and run the transaction again, or allow a longer lockWaitMs.",
  },
  "RUTILE:Client:CommitUndetermined": {
    cause:
      "The outcome of a commit is unknown. A connection broke, a timeout passed or a signal aborted while the " +
      "commit was in flight, or GC has removed its records.",
    remedy: "Read its keys to see whether it was committed, before running it again.",
  },
  "RUTILE:Client:PdUnavailable": {
    cause: "No placement driver answered in time.",
    remedy: "Check the PD endpoints, and that PD runs and can be reached.",
  },
  "RUTILE:Client:PdRefused": {
    cause: "PD refused a request.",
    remedy: "Read PD's text in the message.",
  },
  "RUTILE:Client:ClusterMismatch": {
    cause: "PD belongs to another cluster than before, or the addresses to several clusters.",
    remedy: "Make a new client if the cluster was replaced; otherwise check the PD endpoints.",
  },
  "RUTILE:Client:StoreUnavailable": {
    cause: "A store could not be reached, or was too busy, for as long as the client may retry.",
    remedy: "Check that the store runs and that its advertised address can be reached from here.",
  },
  "RUTILE:Client:DiskFull": {
    cause: "The disk of a store is full, or a store in memory is, so it takes no writes.",
    remedy: "Make room in the store that the message names; reads and raw deletes go on.",
  },
  "RUTILE:Client:RegionUnavailable": {
    cause: "No store served the region for as long as the client may retry.",
    remedy: "Check that most of the region's stores run; see rutile ctl region.",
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
    cause: "The outcome of a raw write is unknown: its answer was lost, and no store could say what became of it.",
    remedy: "Read the key to see whether the write happened.",
  },
  "RUTILE:Client:Undecodable": {
    cause: "A key is not text, or a value is not the text or JSON that the call asked for.",
    remedy: "Read it as bytes: without .text, .json or .values.",
  },
  "RUTILE:Client:WatchTooOld": {
    cause: "GC has deleted changes that a watch would have to report, or they are older than the store.",
    remedy: "Start over with initial: true; to resume from further back, raise PD's gc.life-time.",
  },
  "RUTILE:Client:JobLost": {
    cause: "A job is finished already, or the lease of its worker has ended.",
    remedy: "Let the handler end. If workers stall for long, raise leaseMs.",
  },
  "RUTILE:Client:WatchUnsupported": {
    cause: "The stores, or this kind of keys, have no change feed for a watch.",
    remedy: "Upgrade all stores to Rutile 0.3.0 or later; raw pairs also need API V2.",
  },
  "RUTILE:Client:LockLost": {
    cause: "A lock of lock() was released, was not renewed in time, or has another holder.",
    remedy: "Stop the work that it protects, and take the lock again.",
  },
  "RUTILE:Client:NotANumber": {
    cause: "A value that was to be incremented is not an integer, or the sum is too large.",
    remedy: "Use another key, or put a number of decimal digits within ±9,007,199,254,740,991.",
  },
  "RUTILE:Client:InvalidArgument": {
    cause: "An argument or option has the wrong type, is out of range, is misspelt, or does not apply to the call.",
    remedy: "Pass what the message says is expected.",
  },
  "RUTILE:Client:TooManyPending": {
    cause: "More requests wait for one store than the client may hold.",
    remedy: "Await some before sending more, or raise the option that the message names.",
  },
  "RUTILE:Client:Refused": {
    cause: "A store refused the request permanently.",
    remedy: "Read the store's text in the message.",
  },
  "RUTILE:Client:Protocol": {
    cause: "A server answered something that the protocol does not allow.",
    remedy: "Check that the versions of client and servers are compatible; report it.",
  },
  "RUTILE:Client:ReadOnly": {
    cause: "A client that was opened with readOnly was asked to write or to lock.",
    remedy: "Open a client without readOnly for that.",
  },
  "RUTILE:Client:NoStore": {
    cause: "The path holds no store, and readOnly or createIfMissing: false forbids creating one.",
    remedy: "Check the path, or open it once without that option.",
  },
  "RUTILE:Client:Closed": {
    cause: "The client was closed.",
    remedy: "Close it only after the last operation.",
  },
} as const satisfies Record<string, ErrorCodeInfo>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** Follows the holder in the message of RUTILE:Engine:Locked, if that is a reader. */
export const FOR_READING = " for reading only";
