/** A model store as the writer sees it. A base is written in pieces, and goes on after an interruption. */

import { assert, type Timers, ToolError, utf8 } from "../../../src/base/index.js";
import { type BackupLocation, textIn } from "../../../src/engine/external_storage/index.js";
import type { BackupLedger } from "../../../src/pd/server/backup/ledger.js";
import type { Source, Tail } from "../../../src/tools/backup/continuous/source.js";
import { recordText } from "../../../src/tools/backup/log/record.js";
import { packChanges } from "../../../src/tools/backup/log/segment.js";
import {
  BACKUP_FORMATS,
  type BackupFile,
  MANIFEST_NAME,
  type Manifest,
  readManifest,
  sha256Of,
  writeManifest,
} from "../../../src/tools/backup/snapshot/manifest.js";
import type { PdState } from "../../../src/tools/backup/snapshot/pd_state.js";
import type { Store } from "./store.js";

const PART = { kind: "txn", cf: "", keyspace: "" } as const;
const PD: PdState = {
  keyspaces: [],
  config: {},
  placementRules: [],
  regionLabels: [],
  barriers: [],
};
const JOURNAL = "backup.part.json";
/** The default of cdc.min-ts-interval. */
const FEED_TICK_MS = 1000;

export interface Setting {
  readonly store: Store;
  readonly ledger: () => BackupLedger;
  readonly place: BackupLocation;
  readonly targetId: string;
  readonly gcHoldMs: number;
  readonly basePieces: number;
  readonly timers: Timers;
  /** How long a resolved timestamp takes to reach the writer. */
  readonly feedMs: number;
  /** Waits for the time of one piece. */
  readonly copyPiece: () => Promise<void>;
  /** Waits for a request to PD. Throws SourceAway. */
  readonly trip: () => Promise<void>;
  readonly onClaim: () => void;
}

/** As the feed of a real store, it moves only after a write or a request. */
function tailOf({ feedMs, store, timers }: Setting, since: bigint): Tail {
  let [fromTs, toTs, wantedTs] = [since, store.now(), 0n];
  let onChanges = (): void => {};
  const resolve = (): void => {
    const ts = store.now();
    timers.after(feedMs, () => {
      toTs = ts;
      if ((store.versions.findLast((it) => it.ts <= ts)?.ts ?? 0n) > fromTs) onChanges();
    });
    if (ts < wantedTs) timers.after(FEED_TICK_MS, resolve);
  };
  store.onWrite = () => void timers.after(FEED_TICK_MS, resolve);
  return {
    liveRun: "live",
    onChanges: (listener) => (onChanges = listener),
    hurry(ts) {
      if (ts <= wantedTs || ts <= toTs) return;
      wantedTs = ts;
      resolve();
    },
    collect(builder) {
      const first = store.versions.findLastIndex(({ ts }) => ts <= fromTs) + 1;
      const changes = store.versions
        .slice(first)
        .filter(({ ts }) => ts <= toTs)
        // What came live is in the feed's buffer; a scan of the store misses what has been purged.
        .filter(({ purgedTs }) => purgedTs === undefined || fromTs > since)
        .map(({ key, ts, value }) => ({
          ...{ key: utf8(key), ts, expiresTs: 0n },
          value: value === undefined ? undefined : utf8(value),
        }));
      if (changes.length > 0) builder.add(PART, packChanges(changes));
      fromTs = toTs;
      return toTs;
    },
  };
}

async function writeBase(
  { basePieces, copyPiece, store }: Setting,
  place: BackupLocation,
  signal: AbortSignal,
): Promise<Manifest> {
  if ((await place.input(MANIFEST_NAME)) !== undefined) return readManifest(place);
  let ts = BigInt((await textIn(place, JOURNAL)) ?? 0);
  if (ts === 0n || ts < store.safePoint) {
    ts = store.now();
    await place.replace(JOURNAL, utf8(`${ts}`));
  }
  const files: BackupFile[] = [];
  for (let piece = 0; piece < basePieces; piece++) {
    const name = `${ts}-${piece}.bin`;
    if ((await place.input(name)) === undefined) {
      await copyPiece();
      const own = [...store.pairsAt(ts, store.now())].filter(([key]) => Number(key) % basePieces === piece);
      await place.replace(name, utf8(JSON.stringify(own)));
    }
    signal.throwIfAborted();
    const file = await place.input(name);
    if (file === undefined) throw new ToolError(`${name} was removed`);
    const totals = { pairs: 1, bytes: 1, checksum: "0" };
    files.push({ name, ...PART, ...totals, size: file.size, sha256: await sha256Of(file) });
  }
  const { clusterId } = store;
  return writeManifest(place, {
    format: BACKUP_FORMATS.deflate,
    mode: "V1",
    clusterId,
    timestamp: `${ts}`,
    nextId: "1",
    files,
    pd: PD,
  });
}

export function modelSource(setting: Setting): Source {
  const { gcHoldMs, ledger, onClaim, place, store, targetId, trip } = setting;
  const ask = <T>(work: () => T | Promise<T>): Promise<T> => trip().then(work);
  return {
    member: "",
    now: () => ask(() => store.now()),
    clusterId: async () => store.clusterId,
    ledger: () =>
      ask(async () => {
        const view = await ledger().view();
        assert(view !== undefined, "a PD that runs the backup has a ledger");
        return view;
      }),
    claim: ({ id, number, toTs }, restorableTs) =>
      ask(() => {
        onClaim();
        return ledger().claim({ id, number }, toTs, targetId, restorableTs?.toString());
      }),
    remember: ({ isNew, restorableTs, ...texts }) =>
      ask(() => ledger().remember({ restorableTs: restorableTs?.toString(), ...texts }, targetId, isNew)),
    setOrigin: (origin) => ask(() => ledger().setOrigin(recordText(origin))),
    holdGc: (ts) =>
      ask(() => {
        if (ts < store.safePoint) return false;
        store.barrier = { ts, expiredAt: BigInt(Math.ceil((store.wallMs + gcHoldMs) / 1000)) };
        return true;
      }),
    follow: (since) => ask(() => (since < store.safePoint ? undefined : tailOf(setting, since))),
    state: async () => PD,
    writeBase: (folders, signal) =>
      writeBase(
        setting,
        folders.reduce((outer, name) => outer.below(name), place),
        signal,
      ),
  };
}
