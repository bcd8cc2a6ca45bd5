/**
 * diagnosticspb.Diagnostics, behind TiDB's tables cluster_load, cluster_hardware, cluster_systeminfo and
 * cluster_log. Each request gets a thread of its own, which ends with it: a pattern or a file system can
 * take any time without holding the event loop, and a node that nobody asks loads none of that code.
 * Source: tikv src/server/service/diagnostics.
 */
import type { EventEmitter } from "node:events";
import { once } from "node:events";
import {
  type ServerUnaryCall,
  type ServerWritableStream,
  type StatusObject,
  type sendUnaryData,
  status,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { errorMessage } from "../../base/index.js";
import { startWorker, type Thread } from "../../base/os/index.js";
import { diagnosticspb, toBigInt, type Wire64 } from "../../format/pb/index.js";
import { pacedWrite } from "../../rpc/net/index.js";
import type { DiagnosticsTask, FoundLine, InfoItem, InfoKind, OwnLog, ThreadReply } from "./tasks.js";

/** Requests at a time; further ones are refused. */
export const DIAGNOSTICS_THREADS_MAX = 8;
/** A second guard, where V8 heeds it: a thread that needs more ends with an error for its request. */
const THREAD_HEAP_MIB = 128;

const { All, HardwareInfo, LoadInfo, SystemInfo } = diagnosticspb.ServerInfoType;
const KINDS: ReadonlyMap<number, readonly InfoKind[]> = new Map([
  [All, ["hardware", "load", "system"]],
  [HardwareInfo, ["hardware"]],
  [SystemInfo, ["system"]],
  [LoadInfo, ["load"]],
]);

type Failure = Pick<StatusObject, "code" | "details">;
type InfoCall = ServerUnaryCall<diagnosticspb.ServerInfoRequest, diagnosticspb.IServerInfoResponse>;
type SearchCall = ServerWritableStream<diagnosticspb.SearchLogRequest, diagnosticspb.ISearchLogResponse>;

export interface DiagnosticsDeps {
  readonly log?: OwnLog;
  /** Fires when the process begins to stop. */
  readonly signal: AbortSignal;
}

class Threads {
  /** Each ends a request that runs. */
  private readonly running = new Set<AbortController>();

  constructor(private readonly stopping: AbortSignal) {
    stopping.addEventListener("abort", () => {
      for (const request of this.running) request.abort();
    });
  }

  /** Gives the parts of an answer to `take`, one after the other. Returns why they ended early, if they did. */
  async run<Part>(
    task: DiagnosticsTask,
    call: InfoCall | SearchCall,
    take: (part: Part) => Promise<void> | void,
  ): Promise<Failure | undefined> {
    const stopped = { code: status.UNAVAILABLE, details: "the server is stopping" };
    if (this.stopping.aborted || call.cancelled) return stopped;
    if (this.running.size >= DIAGNOSTICS_THREADS_MAX) {
      const details = `${DIAGNOSTICS_THREADS_MAX} diagnostics requests are in progress; try again when one finishes`;
      return { code: status.RESOURCE_EXHAUSTED, details };
    }
    const request = new AbortController();
    const { signal } = request;
    this.running.add(request);
    (call as EventEmitter).once("cancelled", () => request.abort());
    let worker: Thread | undefined;
    try {
      worker = startWorker(new URL("./thread.js", import.meta.url), {
        data: task,
        resourceLimits: { maxOldGenerationSizeMb: THREAD_HEAP_MIB },
      });
      // `once` below reports an error while a part is awaited; at other times nobody needs it.
      worker.on("error", () => {});
      for (;;) {
        worker.postMessage("next");
        const [reply] = (await once(worker, "message", { signal })) as [ThreadReply<Part>];
        if ("invalid" in reply) return { code: status.INVALID_ARGUMENT, details: reply.invalid };
        if (reply.part === undefined) return undefined;
        await untilAborted(take(reply.part), signal);
      }
    } catch (error) {
      // Assertions: the caller gets INTERNAL, with the message.
      return signal.aborted ? stopped : { code: status.INTERNAL, details: errorMessage(error) };
    } finally {
      // A thread inside a system call ends only after it, and counts until then.
      const free = (): void => void this.running.delete(request);
      // Assertions: none, only Node runs here.
      Promise.resolve(worker?.terminate()).then(free, free);
    }
  }
}

/** Resolves with `work`, or at once when `signal` fires: a client that does not read must not delay a stop. */
function untilAborted(work: Promise<void> | void, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const done = (): void => {
      signal.removeEventListener("abort", done);
      resolve();
    };
    signal.addEventListener("abort", done);
    Promise.resolve(work).then(done, reject);
  });
}

/** Returns why a log cannot be searched; undefined if it can. */
function whyUnsearchable(log: OwnLog): string | undefined {
  if (log.filename === "")
    return "this member logs to stderr, which cannot be searched; start it with log.file.filename (--log-file)";
  return log.timestamps ? undefined : "the lines of this log have no timestamps; set log.enable-timestamp = true";
}

async function searchLog(threads: Threads, log: OwnLog, call: SearchCall): Promise<Failure | undefined> {
  const details = whyUnsearchable(log);
  if (details !== undefined) return { code: status.FAILED_PRECONDITION, details };
  const { endTime, levels, patterns, startTime, target } = call.request;
  const ms = (time: Wire64): number => Number(BigInt.asIntN(64, toBigInt(time)));
  const task = {
    kind: "log",
    log,
    startMs: ms(startTime),
    endMs: ms(endTime) || Number.POSITIVE_INFINITY,
    levels,
    patterns,
    onlySlow: target === diagnosticspb.SearchLogRequest.Target.Slow,
  } as const;
  return threads.run(task, call, (messages: FoundLine[]) => pacedWrite(call, { messages }));
}

const NO_FILE: OwnLog = { filename: "", timestamps: true, part: "all" };

/** Returns the handlers of one role, whose data is in `dataDir`. */
export function diagnosticsHandlers(
  dataDir: string,
  { log = NO_FILE, signal }: DiagnosticsDeps,
): UntypedServiceImplementation {
  const threads = new Threads(signal);
  return {
    server_info: async (call: InfoCall, reply: sendUnaryData<diagnosticspb.IServerInfoResponse>) => {
      const wanted = KINDS.get(call.request.tp);
      if (wanted === undefined) {
        reply({
          code: status.INVALID_ARGUMENT,
          details: `unknown type of information ${call.request.tp}`,
        });
        return;
      }
      let items: InfoItem[] = [];
      const failure = await threads.run({ kind: "info", wanted, dataDir }, call, (all: InfoItem[]) => {
        items = all;
      });
      reply(failure ?? null, { items });
    },
    search_log: async (call: SearchCall) => {
      const failure = await searchLog(threads, log, call);
      if (failure === undefined) call.end();
      else call.emit("error", failure);
    },
  };
}
