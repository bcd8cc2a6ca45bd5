/**
 * The thread in which `db.backup()` runs the backup of `rutile ctl`, away from the program's event loop,
 * timers and signals. It posts one BackupOutcome. Any message to it cancels the backup.
 */
import { parentPort, workerData } from "node:worker_threads";
import { errorMessage, TikvError, ToolError, withoutSecrets } from "../../base/index.js";
import type { BackupResult } from "../../client/index.js";
import { type BackupOutcome, type BackupTask, openTls } from "../../client/internal.js";
import { OwnerRoutes, Visitor, type Way } from "../../door/index.js";
import { PdClient } from "../../pd_client/index.js";
import { sleep } from "../../timers/index.js";
import { PATIENCE_MS, ProgressLine } from "../../transfer/index.js";
import { backUp } from "../snapshot/backup.js";

/** A shared directory may be between two owners. */
const VISIT_PAUSE_MS = 100;
const VISITS_MAX = 300;

const cancel = new AbortController();
parentPort?.once("message", () => cancel.abort());

/** Shows nothing. It is called after each batch, where a backup can end in good order. */
class Cancellation extends ProgressLine {
  override show(): void {
    cancel.signal.throwIfAborted();
  }
}

async function pdAddressAt(way: Way): Promise<string> {
  const visitor = new Visitor(way);
  const routes = new OwnerRoutes(async (service) => {
    for (let visits = 1; ; visits++) {
      const entry = await visitor.enter(service);
      if (entry.ok) return entry.value;
      const text = `the store is open in a process which ${entry.error}`;
      if (visits === VISITS_MAX) throw new TikvError("RUTILE:Client:StoreUnavailable", text);
      await sleep(VISIT_PAUSE_MS);
    }
  });
  return (await routes.owner()).pdAddress;
}

/** Closes nothing: the thread is ended after its outcome. */
async function run({ source, target }: BackupTask): Promise<BackupResult> {
  const { pdEndpoints, tls } =
    "way" in source ? { pdEndpoints: [await pdAddressAt(source.way)], tls: undefined } : source;
  const patience = { timeoutMs: PATIENCE_MS, retryBudgetMs: PATIENCE_MS };
  const config = { pdEndpoints, tls, apiVersion: "auto", cf: "", ...patience } as const;
  const pd = new PdClient({ endpoints: pdEndpoints, tls: openTls(tls, pdEndpoints) });
  const manifest = await backUp(target, { config, pd, progress: new Cancellation() });
  const files = manifest.files.filter(({ kind }) => kind !== "etcd");
  return {
    timestamp: BigInt(manifest.timestamp),
    pairs: files.reduce((sum, { pairs }) => sum + pairs, 0),
    leftOut: manifest.leftOut ?? [],
  };
}

function failureOf(error: unknown): BackupOutcome {
  const other =
    error instanceof ToolError ? "RUTILE:Client:Refused" : "RUTILE:ExternalStorage:Failed";
  const code = error instanceof TikvError ? error.code : other;
  return { code, message: withoutSecrets(errorMessage(error)) };
}

void run(workerData as BackupTask)
  .catch(failureOf)
  .then((outcome) => parentPort?.postMessage(outcome));
