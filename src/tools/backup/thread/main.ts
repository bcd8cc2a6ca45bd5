/**
 * The thread of a backup, away from the event loop, timers and signals of a program or a server. For
 * `db.backup()` it posts one BackupOutcome, and a message cancels it. For a continuous backup it posts
 * ContinuousNews, and obeys each WriterOrder. It closes nothing: its starter ends it.
 */
import { randomUUID } from "node:crypto";
import { errorMessage, TikvError, ToolError, withoutSecrets } from "../../../base/index.js";
import { replaceFile, starter } from "../../../base/os/index.js";
import { poll, startTimer } from "../../../base/timers/index.js";
import type { BackupResult } from "../../../client/index.js";
import { type BackupOutcome, type BackupSource, type BackupTask, openTls } from "../../../client/internal.js";
import { backupLocation, readBackupKey } from "../../../engine/external_storage/index.js";
import { PdClient } from "../../../pd_client/index.js";
import { IpcClient, type IpcTarget, OwnerRoutes } from "../../../rpc/ipc/index.js";
import { BACKGROUND_CLIENT, BACKGROUND_PD, ProgressLine } from "../../import_export/index.js";
import { ClusterSource } from "../continuous/cluster_source.js";
import type { ContinuousPlan, TellNews, WriterOrder } from "../continuous/plan.js";
import { LogWriter } from "../continuous/writer.js";
import { backUp, type Session } from "../snapshot/backup.js";
import { keyOfStore } from "../snapshot/store_key.js";

/** A shared directory may be between two owners. */
const VISIT_PACE = { pauseMs: 100, triesMax: 300 };
/** The writer repeats a request by itself, and meanwhile tells why it waits. */
const S3_TRIES = 2;

const { data: task, port } = starter<BackupTask | { readonly source: BackupSource; readonly plan: ContinuousPlan }>();
const asked = new AbortController();
port.once("message", () => asked.abort());

/** Shows nothing. It is called after each batch, where a backup can stop cleanly. */
class Cancellation extends ProgressLine {
  constructor(private readonly signal?: AbortSignal) {
    super();
  }

  override show(): void {
    this.signal?.throwIfAborted();
  }
}

async function pdAddressAt(ipcTarget: IpcTarget): Promise<string> {
  const ipcClient = new IpcClient(ipcTarget);
  const routes = new OwnerRoutes(async (service) => {
    const visit = () => ipcClient.enter(service);
    const entry = await poll(VISIT_PACE, visit, ({ ok }) => ok);
    if (entry.ok) return entry.value;
    const text = `the store is open in a process which ${entry.error}`;
    throw new TikvError("RUTILE:Client:StoreUnavailable", text);
  });
  return (await routes.owner()).pdAddress;
}

async function sessionWith(source: BackupSource, progress: ProgressLine): Promise<Session> {
  const { pdEndpoints, tls } =
    "ipcTarget" in source ? { pdEndpoints: [await pdAddressAt(source.ipcTarget)], tls: undefined } : source;
  const config = { pdEndpoints, tls, apiVersion: "auto", cf: "", ...BACKGROUND_CLIENT } as const;
  return {
    config,
    progress,
    pd: new PdClient({ ...BACKGROUND_PD, endpoints: pdEndpoints, tls: openTls(tls, pdEndpoints) }),
  };
}

async function backUpOnce({ keyFile, source, target }: BackupTask): Promise<BackupResult> {
  const given = keyFile === undefined ? undefined : readBackupKey(keyFile, "the key");
  const session = await sessionWith(source, new Cancellation(asked.signal));
  const manifest = await backUp(target, session, { key: given ?? (await keyOfStore(session, "the option keyFile")) });
  const files = manifest.files.filter(({ kind }) => kind !== "etcd");
  return {
    timestamp: BigInt(manifest.timestamp),
    pairs: files.reduce((sum, { pairs }) => sum + pairs, 0),
    leftOut: manifest.leftOut ?? [],
  };
}

function failureOf(error: unknown): BackupOutcome {
  const other = error instanceof ToolError ? "RUTILE:Client:Refused" : "RUTILE:ExternalStorage:Failed";
  const code = error instanceof TikvError ? error.code : other;
  return { code, message: withoutSecrets(errorMessage(error)) };
}

async function keepLog(from: BackupSource, plan: ContinuousPlan): Promise<void> {
  const tell: TellNews = (news) => port.postMessage(news);
  let [order, writer]: [WriterOrder, LogWriter | undefined] = ["run", undefined];
  port.on("message", (given: WriterOrder) => {
    order = given;
    writer?.obey(order);
  });
  try {
    const session = await sessionWith(from, new Cancellation());
    const after = (delayMs: number, callback: () => void) => {
      const timer = startTimer(callback, delayMs);
      return () => timer.stop();
    };
    const { copy } = plan;
    writer = new LogWriter({
      ...{ plan, tell, timers: { after }, monotonicMs: () => performance.now(), newId: randomUUID },
      copy: copy && { ...copy, separate: () => replaceFile(copy.file, copy.text) },
      place: backupLocation(plan.target, { key: plan.key, triesMax: S3_TRIES }),
      source: new ClusterSource(plan, session, "ipcTarget" in from ? "" : from.pdEndpoints.join()),
    });
    writer.obey(order);
    await writer.run();
  } catch (error) {
    // Assertions: the work of this thread ends, and its owner reports the message.
    tell({ kind: "ended", failure: errorMessage(error) });
  }
}

if ("plan" in task) void keepLog(task.source, task.plan);
else {
  void backUpOnce(task)
    // Assertions: the work of this thread ends, and its owner reports the message.
    .catch(failureOf)
    .then((outcome) => port.postMessage(outcome));
}
