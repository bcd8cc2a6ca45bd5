/** One run of a program: production's supervisor, writer and ledger, on a model store and a target in memory. */

import { type Logger, NULL_LOGGER, type Prng } from "../../../src/base/index.js";
import { ContinuousBackup, type SupervisorDeps } from "../../../src/node/continuous_backup/supervisor.js";
import type { BackupLedger } from "../../../src/pd/server/backup/ledger.js";
import type { ContinuousPlan } from "../../../src/tools/backup/continuous/plan.js";
import { SourceAway } from "../../../src/tools/backup/continuous/source.js";
import { LogWriter } from "../../../src/tools/backup/continuous/writer.js";
import type { Bucket } from "./bucket.js";
import { modelSource } from "./source.js";
import type { Store } from "./store.js";
import { Scope, type Time } from "./time.js";

/** The default of server.graceful-shutdown-timeout. */
export const GRACE_MS = 20_000;
export const PIECE_MS = 700;

export interface World extends Pick<ContinuousPlan, "gcHoldMs" | "intervalMs" | "retentionMs" | "takesUnused"> {
  readonly time: Time;
  readonly prng: Prng;
  readonly basePieces: number;
  readonly latencyMs: number;
  say(text: string): void;
  onClaim(store: Store, bucket: Bucket): void;
}

export interface Config {
  readonly bucket: Bucket;
  readonly key: Uint8Array | undefined;
}

export class Run {
  readonly warnings: { readonly atMs: number; readonly text: string }[] = [];
  readonly startMs: number;
  /** Undefined without the setting. */
  readonly backup: ContinuousBackup | undefined;
  threads = 0;
  private ledger_: BackupLedger;
  private leads = true;
  private readonly scope: Scope;
  private readonly logger: Logger;

  constructor(
    private readonly world: World,
    readonly store: Store,
    readonly config: Config | undefined,
  ) {
    const { time } = world;
    this.scope = new Scope(time);
    this.startMs = time.nowMs;
    const say: Logger["info"] = (message, fields) =>
      world.say(`  ${store.name}: ${message}: ${fields?.reason ?? fields?.detail ?? ""}`);
    const warn: Logger["warn"] = (message, fields) => {
      say(message, fields);
      this.warnings.push({ atMs: time.nowMs, text: `${message}: ${fields?.reason}` });
    };
    this.logger = { ...NULL_LOGGER, info: say, warn };
    this.backup = config && this.supervise(config);
    this.ledger_ = store.openLedger(this.backup, this.logger);
    this.backup?.start({ leads: () => this.leads, source: async () => ({ ipcTarget: "" }) });
    const collect = (): void => {
      store.collectGarbage();
      this.scope.after(60_000, collect);
    };
    this.scope.after(world.prng.pick([0, 60_000, 60_000]), collect);
  }

  get ledger(): BackupLedger {
    return this.ledger_;
  }

  /** PD loses its lease, and begins a new term after `ms`. */
  async lapse(ms: number): Promise<void> {
    this.leads = false;
    await this.world.time.pass(ms);
    this.ledger_ = this.store.openLedger(this.backup, this.logger);
    this.leads = true;
  }

  /** An exit without close() catches up, and then ends like a kill. */
  async end(how: "close" | "exit" | "kill"): Promise<void> {
    const { backup } = this;
    if (backup !== undefined && how !== "kill") {
      const ending = how === "close" ? backup.stop(GRACE_MS) : backup.catchUp(GRACE_MS);
      await this.world.time.until(ending, GRACE_MS + 2000);
    }
    this.scope.end();
  }

  private supervise({ bucket, key }: Config): ContinuousBackup {
    const { logger, store, world } = this;
    const { basePieces, gcHoldMs, intervalMs, latencyMs, prng, retentionMs, time } = world;
    const targetId = bucket.name;
    const plan = {
      target: targetId,
      targetId,
      key,
      intervalMs,
      retentionMs,
      gcHoldMs,
      takesUnused: world.takesUnused ?? false,
    };
    const monotonicMs = (): number => time.nowMs - this.startMs;
    const startThread: SupervisorDeps["startThread"] = (_source, hear) => {
      this.threads++;
      const timers = new Scope(this.scope);
      const place = bucket.place(
        key,
        bucket.wire(() => timers.sleep(prng.range(1, latencyMs + 1))),
      );
      const source = modelSource({
        ...{ store, place, targetId, gcHoldMs, basePieces, timers, ledger: () => this.ledger },
        feedMs: 100 + 10 * latencyMs,
        copyPiece: () => timers.sleep(PIECE_MS),
        trip: async () => {
          await timers.sleep(1);
          if (!this.leads) throw new SourceAway("PD has no leader");
        },
        onClaim: () => world.onClaim(store, bucket),
      });
      const writer = new LogWriter({
        ...{ plan, place, source, timers, monotonicMs },
        tell: (news) => timers.after(0, () => hear(news)),
        newId: () => `${prng.nextU32().toString(16)}-${prng.nextU32()}`,
      });
      timers.after(100, () => void writer.run());
      return {
        send: (order) => timers.after(0, () => writer.obey(order)),
        end: async () => timers.end(),
      };
    };
    return new ContinuousBackup(plan, { logger, timers: this.scope, monotonicMs, startThread });
  }
}
