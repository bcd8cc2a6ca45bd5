/**
 * Runs the stores of `rutile start --stores N` beside the first, each a child process.
 *
 * Invariant: every store of the directory runs, or is tried again and again, until PD has removed it. Even then its
 * folder is only moved aside: after an unsafe recovery, it may have the last copy of some keys.
 */
import { renameSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Loaded } from "../../base/config/index.js";
import { type Counter, type Logger, rethrowAssertion } from "../../base/index.js";
import { makeDirectory } from "../../base/os/index.js";
import { sleep, startTimer, withDeadline } from "../../base/timers/index.js";
import { askPdAt, type HttpFailure, PdClient } from "../../pd_client/index.js";
import { askHttp, type HttpAnswer } from "../../rpc/tls/index.js";
import type { OtherStores } from "../../store/status/index.js";
import { stderrLines } from "../log/lines.js";
import { mergeMetrics } from "../metrics/merge.js";
import type { Environment } from "../process/environment.js";
import type { ReadyInfo } from "../process/ready_file.js";
import { ChildServer, exitText } from "./child.js";
import { type Beside, type OwnPd, type PlannedStore, variablesOf } from "./extra_plan.js";

/** The pause before a restart doubles, and begins anew when a process has lived for the longest pause. */
const RESTART_PAUSE_MS = { first: 250, longest: 10_000 };
/** After so long, the host announces itself without a store that is still starting. */
const START_PATIENCE_MS = 10_000;
const REMOVAL_PAUSE_MS = 1000;
/** What PD answers while it has no leader. */
const NOT_YET = 503;
/** Each is below the default timeout of those who ask the host: the kubelet's 1 s, and Prometheus' 10 s. */
const ANSWER_LIMIT_MS = { "/ready": 800, "/metrics": 5000 };

interface Member extends Omit<PlannedStore, "fate"> {
  fate: PlannedStore["fate"];
  child?: ChildServer;
  /** What its process has announced, or why it does not serve. */
  state: ReadyInfo | string;
}

export class ExtraStores implements OtherStores {
  private readonly members: Set<Member>;
  private readonly logger: Logger;
  private readonly restarts: Counter;
  private pd: OwnPd | undefined;
  private stopping: Promise<boolean[]> | undefined;

  constructor(
    plan: readonly PlannedStore[],
    private readonly config: Loaded<"start">,
    private readonly env: Environment,
  ) {
    this.members = new Set(plan.map((store) => ({ ...store, state: "has not started yet" })));
    this.logger = env.logger.child({ component: "stores" });
    this.restarts = env.metrics.counter({
      name: "rutile_store_restarts_total",
      help: "Restarts of the stores that --stores runs beside the first.",
    });
  }

  /** Resolves once each store serves, has failed for the first time, or has taken too long. */
  async start(pd: OwnPd, beside: Beside): Promise<void> {
    this.pd = pd;
    process.on("SIGHUP", () => {
      // The signal would end a process that has not set its handler yet.
      for (const { child, state } of this.members) if (typeof state !== "string") child?.signal("SIGHUP");
    });
    const tries = [...this.members].map(async (member) => {
      // Without its first store, the host keeps the stores that it has. It may be leaving, and would take new
      // replicas with it; and the last extra store would have no store to give its data to.
      if (beside.first === undefined) {
        if (member.fate === "new") return void this.members.delete(member);
        member.fate = "stays";
      }
      const tried = Promise.withResolvers<void>();
      const patience = startTimer(() => {
        member.state = `is still starting: ${member.child?.lastWords}`;
        tried.resolve();
      }, START_PATIENCE_MS);
      // Assertions: they end the process.
      void this.supervise(member, pd, beside, tried.resolve).catch(this.env.fatal).finally(tried.resolve);
      await tried.promise;
      patience.stop();
    });
    await Promise.all(tries);
  }

  /** Asks the stores to stop, and does not wait. */
  beginStop(): void {
    const graceMs = this.config.values["server.graceful-shutdown-timeout"];
    this.stopping ??= Promise.all(
      [...this.members].map(async ({ child, state }) => {
        const exit = await child?.stop(graceMs);
        return typeof state === "string" || exit?.code === 0;
      }),
    );
  }

  /** Resolves when all have ended. Rejects if one that served has not stopped in order. */
  async stop(): Promise<void> {
    this.beginStop();
    if ((await this.stopping)?.includes(false)) throw new Error("an extra store did not stop cleanly");
  }

  /** How many have not left. */
  get count(): number {
    return this.members.size;
  }

  /** Names a store that does not run, and says why. */
  whyDown(): string | undefined {
    for (const { name, state } of this.members) if (typeof state === "string") return `${name} ${state}`;
    return undefined;
  }

  /** Returns what the whole host announces. */
  addTo(own: ReadyInfo): ReadyInfo {
    const members = [...this.members];
    const serving = members.flatMap(({ name, state }) => (typeof state === "string" ? [] : { ...state, name }));
    const leaving = members.filter(({ fate }) => fate === "leaves").map(({ name }) => name);
    const warnings = [
      own.warning,
      ...serving.map(({ name, warning }) => warning && `${name}: ${warning}`),
      leaving.length > 0 &&
        `the data of ${leaving.join(", ")} is moving to the other stores; wait until the log says that each has left`,
    ].filter(Boolean);
    return {
      ...own,
      extra_stores: serving.flatMap(({ name, status, store }) => (store === null ? [] : { name, store, status })),
      ...(warnings.length > 0 && { warning: warnings.join("; ") }),
    };
  }

  async obstacle(): Promise<string | undefined> {
    const answers = await this.askAll("/ready");
    const [name, answer] = answers.find(([, it]) => it?.ok !== true) ?? [];
    return this.whyDown() ?? (name && `${name}: ${answer?.text ?? "the store does not answer"}`);
  }

  async addMetrics(own: string): Promise<string> {
    const texts = (await this.askAll("/metrics")).map(([name, it]) => [name, it?.ok ? it.text : ""] as const);
    return mergeMetrics(own, new Map(texts));
  }

  private askAll(path: keyof typeof ANSWER_LIMIT_MS): Promise<(readonly [string, HttpAnswer | undefined])[]> {
    const ask = async ({ state }: Member): Promise<HttpAnswer | undefined> => {
      const address = typeof state === "string" ? null : state.status;
      if (address === null) return undefined;
      return withDeadline(ANSWER_LIMIT_MS[path], (signal) =>
        askHttp(address, path, { signal }, this.pd?.clientTls),
      ).catch(rethrowAssertion);
    };
    return Promise.all([...this.members].map(async (member) => [member.name, await ask(member)] as const));
  }

  /** A store that cannot start is retried too: the one of a killed parent may still be closing the directory. */
  private async supervise(member: Member, pd: OwnPd, beside: Beside, onTried: () => void): Promise<void> {
    const { clock, signal } = this.env;
    for (let pauseMs = 0; !signal.aborted;) {
      const beganMs = clock.monotonicMs();
      const child = this.spawn(member, beside);
      const ready = await child.ready().catch(rethrowAssertion);
      if (ready !== undefined) {
        member.state = ready;
        onTried();
        if (member.fate === "leaves") await this.askToLeave(child, ready, pd);
      }
      const exit = await child.exited;
      if (child.wasRemoved) return this.putAside(member);
      if (signal.aborted) return;
      member.state = `has ended (${exitText(exit)})${exit.signal === null ? `: ${child.lastWords}` : ""}`;
      onTried();
      const hasLived = clock.monotonicMs() - beganMs > RESTART_PAUSE_MS.longest;
      pauseMs = hasLived || pauseMs === 0 ? RESTART_PAUSE_MS.first : Math.min(2 * pauseMs, RESTART_PAUSE_MS.longest);
      this.logger.error("a store has ended, and is restarted", {
        name: member.name,
        exit: exitText(exit),
        pause_ms: pauseMs,
      });
      await sleep(pauseMs);
      this.restarts.inc();
    }
  }

  private spawn(member: Member, beside: Beside): ChildServer {
    const { dir, fate, name } = member;
    makeDirectory(dir);
    // Otherwise a store whose port is taken could neither serve nor leave.
    const mayMove = this.env.options.portRetry || fate === "leaves";
    member.child = new ChildServer({
      name,
      args: ["store", ...(mayMove ? ["--port-retry"] : [])],
      keyVariables: variablesOf(member, this.config, beside),
      runDir: dirname(dir),
      onLine: (line) => {
        const named = line.startsWith("{") ? `{"member":"${name}",${line.slice(1)}` : `${line} [member=${name}]`;
        stderrLines().write(`${named}\n`);
      },
    });
    return member.child;
  }

  /** Resolves once PD has begun the removal, which it then finishes by itself, or when the process ends. */
  private async askToLeave(child: ChildServer, { store }: ReadyInfo, pd: OwnPd): Promise<void> {
    let shown = "";
    while (child.exit === undefined && !this.env.signal.aborted) {
      const failure = await removeStoreAt(store, pd);
      if (failure === undefined) return;
      if (failure.status !== NOT_YET && failure.reason !== shown)
        this.logger.warn("a store cannot leave yet, and keeps serving", { name: child.name, reason: failure.reason });
      shown = failure.reason;
      await sleep(REMOVAL_PAUSE_MS);
    }
  }

  private putAside(member: Member): void {
    const { dir, name } = member;
    const folder = join(dirname(dir), `removed-${this.env.clock.nowMs()}`);
    this.members.delete(member);
    try {
      // Not synced: a store that is still there at the next start learns again that it was removed.
      renameSync(dir, folder);
      this.logger.warn("a store has left the cluster", { name, folder, extra_stores: this.count });
    } catch (error) {
      rethrowAssertion(error);
      this.logger.error("a store has left the cluster; move its folder away", { name, folder: dir }, error);
    }
  }
}

async function removeStoreAt(address: string | null, pd: OwnPd): Promise<HttpFailure | undefined> {
  const client = new PdClient({ endpoints: [pd.advertisedAddress], tls: pd.clientTls });
  const stores = await client.getAllStores().finally(() => client.close());
  const store = stores.ok ? stores.value.find((it) => !it.removed && it.address === address) : undefined;
  if (store === undefined) return { reason: "PD does not list the store", status: NOT_YET };
  // Without `shrink`, so that a replica which no store can take is kept and not dropped.
  const answer = await askPdAt(pd.advertisedAddress, pd.clientTls, `store/${store.id}`, {
    method: "DELETE",
  });
  return answer.ok ? undefined : answer.error;
}
