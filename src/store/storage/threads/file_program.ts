/**
 * A thread's side of jobs with files. It backs up ranges and reads downloads. It knows nothing of leaders,
 * locks in memory or the log: the store checks those before, and replicates what the thread has read.
 */
import { err, errorMessage, ok } from "../../../base/index.js";
import { checksumWith, type Kernels } from "../../../base/kernel/index.js";
import { starter } from "../../../base/os/index.js";
import { type ExternalStorage, openStorage } from "../../../engine/external_storage/index.js";
import { WriteBatchBuilder } from "../../../engine/index.js";
import {
  backUpRange,
  backupFailureText,
  type Downloaded,
  type ReadEntries,
  readDownload,
  readEntries,
} from "../../br/index.js";
import { lowerOwnPriority } from "../../jobs/index.js";
import type { ReadError } from "../../mvcc/index.js";
import { openLentRegion } from "../region/kv_engine.js";
import { addModifies } from "../region/modifies.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type { BackupJob, DownloadJob, FromThread, JobHost, ToThread } from "./file_jobs.js";

const { port } = starter();
let aborter = new AbortController();
let waiter: { resolve(value: unknown): void; reject(reason: unknown): void } | undefined;

function send(message: FromThread): void {
  port.postMessage(message);
}

async function ask<M extends keyof JobHost>(
  method: M,
  ...args: Parameters<JobHost[M]>
): Promise<Awaited<ReturnType<JobHost[M]>>> {
  aborter.signal.throwIfAborted();
  const answer = await new Promise((resolve, reject) => {
    waiter = { resolve, reject };
    send({ kind: "ask", method, args });
  });
  return answer as Awaited<ReturnType<JobHost[M]>>;
}

const pace = (bytes: number): Promise<void> => ask("pace", bytes);

async function backUp(job: BackupJob, storage: ExternalStorage, kernels: Kernels): Promise<ReadError | undefined> {
  const region = job.region && openLentRegion(job.region);
  const read: ReadEntries = async (cf, range) => {
    if (region === undefined) return ask("readEntries", cf, range);
    // A scan over old versions may store nothing for long, and must notice an abort all the same.
    await new Promise(setImmediate);
    aborter.signal.throwIfAborted();
    return readEntries(new TxnSnapshot(region, false), cf, range);
  };
  try {
    const deps = { storage, read, pace, crc64Pairs: checksumWith(kernels) };
    return await backUpRange(job.backup, { onPiece: (piece) => ask("onPiece", piece), ...deps });
  } finally {
    region?.close();
  }
}

async function download(job: DownloadJob, storage: ExternalStorage): Promise<Downloaded> {
  const { batchBytes, download, storeVersion } = job;
  const deps = { storage, storeVersion, pace };
  if (batchBytes === undefined) return readDownload(download, deps);
  const batch = new WriteBatchBuilder();
  const write = (found: Downloaded): Promise<void> => {
    const records = batch.bytes().slice();
    batch.clear();
    return ask("write", records, found);
  };
  const take = (key: Uint8Array, value: Uint8Array, found: Downloaded): Promise<void> | undefined => {
    // A large pair goes by itself, so that every pair that fits into a log entry can be restored.
    const isFull = batch.count > 0 && batch.sizeBytes + key.length + value.length > batchBytes;
    const written = isFull ? write(found) : undefined;
    addModifies(batch, [{ cf: download.cf, key, value }]);
    return written;
  };
  const found = await readDownload(download, { take, ...deps });
  if (batch.count > 0) await write(found);
  return found;
}

async function run({ allowed, job }: Extract<ToThread, { kind: "run" }>, kernels: Kernels): Promise<unknown> {
  lowerOwnPriority();
  aborter = new AbortController();
  const { location } = job.kind === "backup" ? job.backup : job.download;
  const storage = await openStorage(location, allowed, aborter.signal);
  return job.kind === "backup" ? backUp(job, storage, kernels) : download(job, storage);
}

/** Takes a message of the store. */
export function onFileMessage(message: ToThread, kernels: Kernels): void {
  if (message.kind === "answer") waiter?.resolve(message.value);
  else if (message.kind === "abort") {
    aborter.abort();
    waiter?.reject(aborter.signal.reason);
  } else {
    const textOf = message.job.kind === "backup" ? backupFailureText : errorMessage;
    run(message, kernels).then(
      (result) => send({ kind: "done", outcome: ok(result) }),
      // Assertions: the work of this thread ends, and its owner reports the message.
      (error: unknown) => send({ kind: "done", outcome: err(textOf(error)) }),
    );
  }
}
