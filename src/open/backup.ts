/** `db.backup()`: starts and ends the threads that write backups. */
import { resolve } from "node:path";
import {
  errorMessage,
  invalidValueText,
  optionsProblem,
  rethrowAssertion,
  TEXT,
  withoutSecrets,
} from "../base/index.js";
import { onceWithFiles, startWorker } from "../base/os/index.js";
import { startTimer, type Timer } from "../base/timers/index.js";
import { type BackupOptions, type BackupResult, ClientError } from "../client/index.js";
import {
  type BackupOutcome,
  type BackupSource,
  type Backups,
  type BackupTask,
  CALL_KINDS,
  closedError,
  invalidArgument,
} from "../client/internal.js";
import { type OpenOptions, pathOf } from "./target.js";

/** How long an interrupted backup has to close its files, ms. */
const CANCEL_MS = 2000;
const OWN_OPTIONS = ["timeoutMs", "signal", "keyFile"];
const RESUME = "Repeat the call to resume it.";

/** The targets of the backups in progress. Their lock files exclude only other processes. */
const targets = new Set<string>();

export class BackupThreads implements Backups {
  private readonly running = new Map<AbortController, Promise<unknown>>();
  private isClosed = false;

  constructor(
    private readonly source: () => Promise<BackupSource>,
    private readonly config: OpenOptions["config"],
  ) {}

  async run(given: string | URL, options: BackupOptions): Promise<BackupResult> {
    const target = targetOf(given);
    const problem = optionsProblem("options", options, { ...CALL_KINDS, keyFile: TEXT }, () => OWN_OPTIONS);
    if (problem !== undefined) throw invalidArgument(problem);
    const configured = this.config?.["backup.key-path"];
    const keyFile = options.keyFile ?? (configured ? `${configured}` : undefined);
    if (this.isClosed) throw closedError();
    if (targets.has(target)) {
      throw invalidArgument(`a backup to ${withoutSecrets(target)} is already running; await it`);
    }
    const { signal, timeoutMs } = options;
    const end = new AbortController();
    const onAbort = (): void => end.abort(interrupted("Aborted", "its signal"));
    const onTime = (): void => end.abort(interrupted("Timeout", "timeoutMs"));
    const timer = startTimer(onTime, timeoutMs ?? Number.POSITIVE_INFINITY);
    if (signal?.aborted) onAbort();
    signal?.addEventListener("abort", onAbort);
    const work = checkName(given)
      .then(() => this.source())
      .then((source) => inThread({ source, target, keyFile }, end.signal));
    targets.add(target);
    this.running.set(end, work);
    try {
      return await work;
    } finally {
      timer.stop();
      signal?.removeEventListener("abort", onAbort);
      targets.delete(target);
      this.running.delete(end);
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    for (const end of this.running.keys()) end.abort(interrupted("Closed", "close()"));
    // Assertions: each backup reports its error to its own caller.
    await Promise.allSettled(this.running.values());
  }
}

function interrupted(code: "Aborted" | "Closed" | "Timeout", by: string): ClientError {
  const text = `the backup was interrupted by ${by}`;
  return new ClientError(`RUTILE:Client:${code}`, text, { remedy: RESUME });
}

function targetOf(given: unknown): string {
  const text = given instanceof URL ? given.href : given;
  if (typeof text !== "string" || text.trim() === "" || text.includes("\0")) {
    throw invalidArgument(invalidValueText("the target", text, 'a directory or "s3://…"'));
  }
  if (/^file:\/\//i.test(text)) return resolve(pathOf(text));
  return /^\w\w+:\/\//.test(text) ? text : resolve(text);
}

/** Loaded on demand, because most programs take no backup and should not start more slowly for it. */
export const loadStorage = onceWithFiles(() => import("../engine/external_storage/index.js"));

/**
 * Checks the target as the program wrote it. The thread gets an absolute path, which no longer shows that "~/b" or
 * "host:b" was meant as a home directory or a remote location.
 */
async function checkName(given: string | URL): Promise<void> {
  const { parseLocation } = await loadStorage().catch((error: unknown) => {
    rethrowAssertion(error);
    throw new ClientError("RUTILE:ExternalStorage:Failed", `backup: ${errorMessage(error)}`, {
      remedy: "",
    });
  });
  try {
    parseLocation(`${given}`);
  } catch (error) {
    rethrowAssertion(error);
    const text = `backup: ${errorMessage(error)}`;
    throw new ClientError("RUTILE:ExternalStorage:NotAllowed", text, { remedy: "" });
  }
}

async function inThread(task: BackupTask, end: AbortSignal): Promise<BackupResult> {
  end.throwIfAborted();
  const worker = startWorker<BackupOutcome>(new URL("../tools/backup/thread/main.js", import.meta.url), { data: task });
  let grace: Timer | undefined;
  const outcome = await new Promise<BackupOutcome>((settle) => {
    const fail = (why: string): void =>
      settle({ code: "RUTILE:ExternalStorage:Failed", message: `its thread has exited: ${why}` });
    worker.on("message", settle).on("error", (error) => fail(errorMessage(error)));
    end.addEventListener("abort", () => {
      worker.postMessage("cancel");
      grace = startTimer(() => fail("it was interrupted"), CANCEL_MS);
    });
  });
  await worker.terminate();
  grace?.stop();
  if (!("code" in outcome)) return outcome;
  end.throwIfAborted();
  throw new ClientError(outcome.code, `backup: ${outcome.message}`, { remedy: "" });
}
