/** What BR does, call by call, against one store behind gRPC. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Client, ClientReadableStream, ClientWritableStream } from "@grpc/grpc-js";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, utf8Decode } from "../../../src/base/index.js";
import { DATA_MAX_KEY, DATA_MIN_KEY, dataKey } from "../../../src/format/codec/index.js";
import {
  type backup,
  fromBigInt,
  type import_sstpb,
  type MethodOf,
  methodDefinition,
  methodInfo,
} from "../../../src/format/pb/index.js";
import type { Modify, MvccCf } from "../../../src/store/mvcc/index.js";
import { BACKUP_DEFAULTS, type BackupOptions } from "../../../src/store/storage/options/backup.js";
import { bindingOfEnvironment, openDiskEngine } from "../engine/harness.js";
import { type FeedRig, type RigOptions, withRig } from "../feed/rig.js";
import { unary } from "../store/tikv_server.js";
import { tmpDir, tmpDirInMemory } from "../tmp.js";
import type { Entry } from "./tables.js";

type Import = "import_sstpb.ImportSST";
type Unary = "Download" | "Ingest" | "MultiIngest" | "SetDownloadSpeedLimit" | "SwitchMode" | "GetMode";
type RequestOf<M extends Unary> = Parameters<MethodOf<Import, M>["request"]["encode"]>[0];
type ResponseOf<M extends Unary> = ReturnType<MethodOf<Import, M>["response"]["decode"]>;

export function importCall<M extends Unary>(client: Client, method: M, request: RequestOf<M>) {
  const info = methodInfo("import_sstpb.ImportSST", method) as MethodOf<Import, "GetMode">;
  const { path, requestSerialize, responseDeserialize } = methodDefinition(info);
  return new Promise<ResponseOf<M>>((resolve, reject) => {
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, (error, response) =>
      error === null ? resolve(response as ResponseOf<M>) : reject(error),
    );
  });
}

/** Begins a Write or a RawWrite. Their answers have the same fields. */
export function loadCall(client: Client, method: "Write" | "RawWrite", meta: import_sstpb.ISSTMeta) {
  const info = methodInfo("import_sstpb.ImportSST", method) as MethodOf<Import, "Write">;
  const { path, requestSerialize, responseDeserialize } = methodDefinition(info);
  let call: ClientWritableStream<import_sstpb.IWriteRequest>;
  const answer = new Promise<import_sstpb.WriteResponse>((resolve, reject) => {
    call = client.makeClientStreamRequest(path, requestSerialize, responseDeserialize, (error, response) =>
      response === undefined ? reject(error) : resolve(response),
    );
    call.write({ meta });
  });
  return {
    send(batch: import_sstpb.IWriteBatch & import_sstpb.IRawWriteBatch): void {
      call.write({ batch });
    },
    end(): Promise<import_sstpb.WriteResponse> {
      call.end();
      return answer;
    },
  };
}

export function backupCall(client: Client, request: backup.IBackupRequest) {
  const { path, requestSerialize, responseDeserialize } = methodDefinition(methodInfo("backup.Backup", "backup"));
  return client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request);
}

/** Returns the responses of a call in the order of their ranges. */
export async function responsesOf(call: ClientReadableStream<backup.BackupResponse>) {
  const responses: backup.BackupResponse[] = await call.toArray();
  return responses.sort((a, b) => Buffer.compare(a.startKey, b.startKey));
}

/** Returns the files of responses that all succeeded. */
export function filesOf(responses: readonly backup.BackupResponse[]): backup.File[] {
  assert.equal(
    responses.flatMap(({ error }) => (error === null ? [] : [JSON.stringify(error)])),
    [],
  );
  return responses.flatMap(({ files }) => files);
}

export interface BackupRigOptions extends RigOptions {
  readonly backup?: Partial<BackupOptions>;
  /** Where its backups go, and its downloads come from. Default: a new folder. */
  readonly folder?: string;
}

export class BackupRig {
  constructor(
    readonly store: FeedRig,
    readonly folder: string,
  ) {}

  get storageBackend(): backup.IStorageBackend {
    return { local: { path: this.folder } };
  }

  /** Starts a backup of all transactional keys as they are, unless `fields` say otherwise. */
  call(fields: backup.IBackupRequest = {}) {
    const { storageBackend, store } = this;
    const request = { storageBackend, endVersion: fromBigInt(store.ts()), compressionType: 3 };
    return backupCall(store.client, { ...request, ...fields });
  }

  backUp(fields: backup.IBackupRequest = {}): Promise<backup.BackupResponse[]> {
    return responsesOf(this.call(fields));
  }

  bytesOf({ name }: backup.File): Buffer {
    return readFileSync(join(this.folder, name));
  }

  /** Downloads a file for the region of `key`, and returns the answer and the meta for its Ingest. */
  async download(file: backup.IFile, fields: import_sstpb.IDownloadRequest = {}, key = "") {
    const { regionEpoch = null, regionId = 0 } = this.store.contextOf(key);
    const sst: import_sstpb.ISSTMeta = {
      ...{ uuid: randomBytes(16), regionId, regionEpoch, cfName: file.cf ?? "default" },
      ...{ length: file.size ?? 0, cipherIv: file.cipherIv ?? EMPTY_BYTES },
      apiVersion: this.store.served.fixture.store.storage.batch.apiVersion,
      ...fields.sst,
    };
    const request = { storageBackend: this.storageBackend, name: file.name ?? "", ...fields, sst };
    return { sst, answer: await importCall(this.store.client, "Download", request) };
  }

  /** Returns the error, or null. */
  async ingest(ssts: import_sstpb.ISSTMeta[], key = "") {
    const request = { context: this.store.contextOf(key), ssts };
    return (await importCall(this.store.client, "MultiIngest", request)).error;
  }

  /** Restores files into the first region. */
  async restore(files: readonly backup.IFile[], fields: import_sstpb.IDownloadRequest = {}) {
    const ssts: import_sstpb.ISSTMeta[] = [];
    for (const file of files) {
      const { answer, sst } = await this.download(file, fields);
      assert.is(answer.error?.message, undefined);
      if (!answer.isEmpty) ssts.push({ ...sst, range: answer.range });
    }
    assert.is((await this.ingest(ssts))?.message, undefined);
  }

  /** Replaces all data, past the log. */
  async replaceData(modifies: readonly Modify[]): Promise<void> {
    const { engine } = this.store.served.fixture;
    const batch = engine.newWriteBatch();
    for (const cf of ["default", "lock", "write"] as const) {
      for (const [key] of this.stored(cf)) batch.delete(cf, dataKey(key));
    }
    for (const { cf, key, value } of modifies) batch.put(cf, dataKey(key), value ?? EMPTY_BYTES);
    await engine.write(batch, { sync: false });
  }

  /** Returns the entries of a column family as the engine has them. */
  stored(cf: MvccCf): Entry[] {
    const snapshot = this.store.served.fixture.engine.snapshot();
    const iter = snapshot.iterate(cf, { lower: DATA_MIN_KEY, upper: DATA_MAX_KEY });
    const entries: Entry[] = [];
    for (iter.seekToFirst(); iter.valid; iter.next()) entries.push([iter.key().subarray(1), iter.value()]);
    iter.close();
    snapshot.close();
    return entries;
  }

  /** Returns "key=value" for what a client's scan finds in the first region. */
  async scan(ts = this.store.ts(), range = {}): Promise<string[]> {
    const request = { context: this.store.contextOf(), limit: 1_000_000, version: fromBigInt(ts) };
    const { error, pairs, regionError } = await unary(this.store.client, "KvScan", {
      ...request,
      ...range,
    });
    assert.equal([error, regionError], [null, null]);
    return pairs.map(({ key, value }) => `${utf8Decode(key)}=${utf8Decode(value)}`);
  }
}

/** Runs `body` with a store on the engine of RUTILE_ENGINE that may touch temporary folders. */
export async function withBackupRig(options: BackupRigOptions, body: (rig: BackupRig) => Promise<void>): Promise<void> {
  const folder = options.folder ?? tmpDirInMemory("backup");
  const allowed = { folders: [folder, tmpdir()], endpoints: [], isOneMachine: false };
  const storage = {
    backup: { ...BACKUP_DEFAULTS, allowed, ...options.backup },
    ...options.storage,
  };
  const binding = bindingOfEnvironment();
  const engine = binding === "memory" ? {} : { engine: await openDiskEngine(binding, tmpDir("db")) };
  await withRig({ ...engine, ...options, storage }, (store) => body(new BackupRig(store, folder)));
}

/** Runs `body` with two stores that share a folder. */
export function withTwoStores(
  [first, second]: readonly [BackupRigOptions, BackupRigOptions],
  body: (from: BackupRig, to: BackupRig) => Promise<void>,
): Promise<void> {
  return withBackupRig(first, (from) => withBackupRig({ folder: from.folder, ...second }, (to) => body(from, to)));
}
