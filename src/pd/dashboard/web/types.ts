/**
 * What the dashboard asks its server for: the JSON of GET /dashboard/api/NAME. Keys and values are hex, since
 * they are any bytes; timestamps and other 64-bit numbers are text.
 */

/** A part of every answer with keys that do not read as their bytes do. */
export interface KeyNames {
  /** By the hex of the key: `["user",10]`, or `txn/0 hello` in a keyspace. */
  readonly keyNames?: Readonly<Record<string, string>>;
}

/** A store's own answer. */
export type Health =
  /** It answers on its status address. */
  | "answers"
  /** Its process is gone, or does not answer in time. */
  | "silent"
  /** It has no status address, or has left the cluster. */
  | "unknown";

export interface StoreJson {
  readonly id: number;
  /** What `rutile up` calls it; missing for other stores. */
  readonly name?: string;
  readonly address: string;
  readonly statusAddress: string;
  /** The same for all stores that one `rutile start` runs. */
  readonly group: number;
  /** As PD names it: "Up", "Disconnected", … */
  readonly state: string;
  readonly health: Health;
  /** Whether its replicas cannot vote: it neither answers nor sends heartbeats. */
  readonly isLost: boolean;
  /** Missing if the store reports no trouble with its disk. */
  readonly disk?: "stalled" | "full" | "nearly full" | "slow";
  readonly labels: Readonly<Record<string, string>>;
  readonly silenceMs: number;
  readonly startedMs: number;
  readonly capacity: number;
  readonly available: number;
  readonly used: number;
  readonly isBusy: boolean;
  readonly regions: number;
  readonly leaders: number;
}

/** Why the keys of a Region cannot be read. */
export type Outage = "no-majority" | "no-leader";

/** The keys that can be neither read nor written. */
export interface UnavailableJson {
  /** Regions with either outage, and those among them that cannot elect a leader. */
  readonly regions: number;
  readonly withoutMajority: number;
  /** Ids of the lost stores that hold replicas of the latter. */
  readonly stores: readonly number[];
  readonly rangesTotal: number;
  /** The first few; an empty boundary is an end of the key space. */
  readonly ranges: readonly { readonly start: string; readonly end: string }[];
}

export interface OverviewJson {
  /** PD's time of the answer. Ages count from it, so they stand still when no answer comes. */
  readonly atMs: number;
  readonly version: string;
  /** What stands for `rutile` in a terminal, where PD is installed. */
  readonly command: string;
  readonly clusterId: string;
  readonly pd: {
    readonly name: string;
    readonly urls: readonly string[];
    readonly startedMs: number;
  };
  readonly gcSafePoint: string;
  readonly stores: readonly StoreJson[];
  readonly regions: {
    readonly count: number;
    /** Regions without a leader that can serve. */
    readonly leaderless: number;
    /** Missing while every key can be read. */
    readonly unavailable?: UnavailableJson;
    readonly sizeMiB: number;
    /** Regions by PD's name of what is wrong with them. Replicas on lost stores do not count as down or pending. */
    readonly problems: Readonly<Record<string, number>>;
  };
  readonly pauses: readonly { readonly scheduler: string; readonly leftMs: number }[];
  /** Values of PD's configuration that end by themselves. */
  readonly temporary: readonly {
    readonly key: string;
    readonly value: string;
    readonly leftMs: number;
  }[];
  readonly keyBrowser: boolean;
}

/** Whether any one host may fail now; a part of what `rutile ctl status` gets. */
export interface ToleranceJson {
  readonly may_fail: boolean;
  /** In an advice, commands stand between backticks. */
  readonly findings: readonly {
    readonly kind: string;
    readonly text: string;
    readonly advice: string;
  }[];
  readonly hosts: readonly unknown[];
}

export interface HeatJson extends KeyNames {
  /** Where each range starts. */
  readonly keys: readonly string[];
  readonly columns: readonly {
    readonly startMs: number;
    readonly endMs: number;
    readonly values: readonly number[];
  }[];
  /** Present if the ranges are parts of Regions, and the values estimates from samples of keys. */
  readonly isSampled?: true;
  /** Of the last five minutes, with their keys or bytes and their share of all. Missing where keys are not shown. */
  readonly hottest?: readonly { readonly name: string; readonly amount: number; readonly share: number }[];
  /** Present if `hottest` lacks the load of some stores. */
  readonly lacksStores?: true;
}

/** GET /key-load of a store. */
export interface KeyLoadJson {
  readonly uptime_ms: number;
  readonly samples: readonly KeySample[];
}

/** A sample with a `digest` has only the beginning of a long key. The digest is that of the whole key. */
export type KeySample = readonly [
  ageMs: number,
  key: string,
  keys: number,
  bytes: number,
  isRange?: boolean,
  digest?: number,
];

export interface CommandLoad {
  /** Commands since the store started. */
  readonly count: number;
  /** Upper bounds in seconds, and how many commands took at most as long. */
  readonly buckets: readonly (readonly [number, number])[];
}

export interface StoreLoad {
  readonly id: number;
  readonly problem?: string;
  readonly commands: Readonly<Record<string, CommandLoad>>;
  readonly cpuSeconds: number;
  readonly memoryBytes: number;
}

export interface LoadJson {
  readonly atMs: number;
  readonly stores: readonly StoreLoad[];
}

export interface PeerJson {
  readonly id: number;
  readonly store: number;
  readonly role: string;
  readonly isLeader: boolean;
  readonly isDown: boolean;
  readonly isPending: boolean;
}

export interface RegionJson {
  readonly id: number;
  readonly start: string;
  readonly end: string;
  readonly version: number;
  readonly confVer: number;
  readonly sizeMiB: number;
  readonly keys: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly peers: readonly PeerJson[];
  readonly problems: readonly string[];
}

export interface RegionsJson extends KeyNames {
  /** Regions that fit the request; `regions` is one page of them. */
  readonly total: number;
  readonly regions: readonly RegionJson[];
}

/** The answer of each store that was asked the same. */
export interface FromStores<T> {
  readonly stores: readonly {
    readonly id: number;
    readonly problem?: string;
    readonly value?: T;
  }[];
}

/** A part of GET /region/ID of a store. */
export interface RaftJson {
  readonly raft_status: {
    readonly hard_state: { readonly term: number; readonly commit: number };
    readonly soft_state: { readonly raft_state: string };
  };
  readonly raft_apply: {
    readonly applied_index: number;
    readonly truncated_state: { readonly index: number };
  };
}

/** A part of GET /txn of a store. */
export interface TxnJson {
  readonly commands: {
    readonly running: number;
    readonly oldest: readonly {
      readonly command: string;
      readonly region_id: number;
      readonly keys: number;
      readonly first_key: string | null;
      readonly age_ms: number;
    }[];
  };
  readonly latches: { readonly waiting: number };
  readonly lock_waits_total: number;
  readonly lock_waits: readonly {
    readonly txn: string;
    readonly wait_for_txn: string;
    readonly key: string;
    readonly wait_ms: number;
  }[];
  readonly contended_keys: readonly ContendedJson[];
  readonly deadlocks: { readonly found: number };
  readonly max_ts: string;
  readonly resolved_ts: { readonly min: string | null };
}

export interface SlowJson {
  readonly threshold_ms: number;
  readonly total: number;
  readonly commands: readonly {
    readonly command: string;
    readonly total_ms: number;
    readonly ended_ms: number;
    readonly [detail: string]: string | number;
  }[];
}

export interface OperatorJson {
  readonly region_id: number;
  readonly desc: string;
  readonly brief: string;
  readonly status: string;
  readonly reason: string;
  readonly steps: readonly string[];
  readonly current_step: number;
  readonly seconds: number;
}

export interface OperatorsJson {
  readonly running_total: number;
  readonly running: readonly OperatorJson[];
  readonly finished: readonly OperatorJson[];
  readonly waiting_total: number;
  readonly waiting: readonly { readonly region_id: number; readonly reason: string }[];
}

/** Nested tables of settings. */
export type Settings = { readonly [name: string]: unknown };

export interface ConfigJson extends FromStores<Settings> {
  readonly pd: Settings;
}

export interface ShownValue {
  /** The first bytes of the value. */
  readonly value: string;
  /** The value as text, not hex, if the view `values`, a queue or a lock has written it. */
  readonly decoded?: string;
  readonly valueBytes: number;
  /** Present if a value that is shown alone lacks some of its content. */
  readonly isShortened?: true;
  /** Present if a value that is shown alone is marked as one of `values`, but has too many items or is damaged. */
  readonly isUndecoded?: true;
}

/** As ShownValue, where there may be no value. */
export type MaybeValue = Partial<ShownValue> & Pick<ShownValue, "valueBytes">;

export interface PairJson extends ShownValue {
  readonly key: string;
  /** The key as text, not hex, if it is an array: `["user",10]`. */
  readonly array?: string;
  /** For a record of a collection: the name and the text of each field. Empty if it is too large to decode. */
  readonly fields?: readonly (readonly [string, string])[];
  /** For the definition of a collection. */
  readonly collection?: CollectionJson;
  /** Until it expires; 0 = never. Missing where keys cannot expire, or no transactional one of a list does. */
  readonly ttlSeconds?: number;
}

export interface CollectionJson {
  /** The prefix of its records, as text. */
  readonly recordsPrefix: string;
  /** The fields that identify a record. */
  readonly key: readonly string[];
  readonly indexes: readonly IndexJson[];
}

export interface IndexJson {
  readonly name: string;
  readonly state: "building" | "ready" | "dropping";
  /** Each with its options. */
  readonly fields: readonly string[];
  readonly unique: boolean;
  readonly covering: boolean;
}

export interface KeyspacesJson {
  readonly names: readonly string[];
}

export interface KeysJson {
  /** The kind of these keys, which the server chooses if the question names none. */
  readonly kind?: "raw" | "txn";
  readonly pairs: readonly PairJson[];
  /** Pairs that were read to find these. */
  readonly examined?: number;
  /** Whether the cluster uses API V2. */
  readonly hasKeyspaces?: boolean;
  /** Where to go on; missing at the end. */
  readonly next?: string;
  /** The key before which the previous page ends; missing on the first page. */
  readonly previous?: string;
  /** For transactional keys: the query of `changed` that waits until this list is out of date. */
  readonly follow?: Readonly<Record<"start" | "end" | "prefix" | "since", string>>;
}

export interface ChangedJson {
  /** False if the wait has ended without a change. */
  readonly hasChanged: boolean;
}

export interface VersionJson extends MaybeValue {
  readonly kind: string;
  readonly startTs: string;
  /** Missing for the lock of a transaction that is not committed. */
  readonly commitTs?: string;
  /** Of a value that expires: reads from this timestamp on do not see it. */
  readonly expiresTs?: string;
}

/** Only a raw key has its value here. */
export interface ValueJson extends MaybeValue {
  /** As in PairJson. */
  readonly array?: string;
  /** As in PairJson. */
  readonly ttlSeconds?: number;
  /** Why a read finds no value; missing if it finds one. "absent": nothing is stored that would tell. */
  readonly gone?: "expired" | "deleted" | "absent";
  /** Of a transactional key, the newest first. */
  readonly versions: readonly VersionJson[];
  /** How many further versions are stored. */
  readonly olderVersions?: number;
}

export type JobStateJson = "waiting" | "delayed" | "active" | "failed";

/** Names, keys and errors of jobs and locks are texts, not hex. */
export interface FoundQueue {
  /** The name as an array key, in hex. Queues are listed in its order. */
  readonly key: string;
  readonly name: string;
}

/** One step of the search for queues. */
export interface QueuesJson {
  readonly queues: readonly FoundQueue[];
  /** The `from` of the next step; missing if the search has read all keys to the end. */
  readonly next: string | undefined;
  readonly hasKeyspaces: boolean;
}

export interface QueueCountsJson {
  /** In the order of the question's names. */
  readonly counts: readonly Readonly<Record<JobStateJson, number>>[];
  /** A count stops there. */
  readonly countedMax: number;
}

export interface JobJson extends ShownValue {
  readonly id: string;
  readonly attempts: number;
  readonly dueMs: number | undefined;
  /** Of a failed job: when it was stored as such. */
  readonly failedMs?: number | undefined;
  readonly key: string | undefined;
  readonly priority: number | undefined;
  readonly schedule: string | undefined;
  readonly error: string | undefined;
  readonly stack: string | undefined;
}

export interface ScheduleJson extends ShownValue {
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly nextMs: number | undefined;
}

export interface JobsJson {
  readonly counts: Readonly<Record<JobStateJson, number>>;
  readonly countedMax: number;
  readonly jobs: readonly JobJson[];
  /** The id behind which the next page begins. */
  readonly next: string | undefined;
  readonly schedules: readonly ScheduleJson[];
}

export interface LockJson {
  readonly name: string;
  readonly role: "holder" | "waiter";
  readonly process: string | undefined;
  readonly sinceMs: number | undefined;
  readonly renewedMs?: number | undefined;
  readonly ttlSeconds?: number | undefined;
  /** Since the end of the holder's lease; missing while it lasts. */
  readonly overdueMs?: number;
}

export interface LocksJson {
  /** For each lock its holder, and then its waiters in their order. */
  readonly users: readonly LockJson[];
  readonly isComplete: boolean;
  readonly hasKeyspaces: boolean;
}

export interface ErrorJson {
  readonly error: string;
}

export interface ContendedJson {
  readonly key: string;
  readonly conflicts: number;
  readonly waits: number;
  readonly quiet_ms: number;
}

export interface UsageJson {
  readonly hasKeyspaces: boolean;
  readonly groups: readonly {
    readonly kind: "prefix" | "key" | "rest";
    readonly hex: string;
    readonly name: string;
    readonly keys: number;
    readonly bytes: number;
    readonly isEstimate: boolean;
    /** Of a "rest", which is a range from `hex` on: its last group, and where it ends. */
    readonly last?: { readonly name: string; readonly end: string };
  }[];
  /** The prefixes that lead to the one that was asked for, itself the last. */
  readonly path: readonly { readonly name: string; readonly hex: string }[];
}
