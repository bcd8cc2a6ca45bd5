/**
 * Watches how full etcd is. The leader writes even when the cluster is idle, so an etcd that keeps all
 * its history reaches its quota and then refuses every write. PD does not compact it: compaction takes
 * the history of all users of that etcd.
 */
import { type Gauge, type LogFields, rethrowAssertion } from "../../../base/index.js";
import { startTimer, type Timer } from "../../../base/timers/index.js";
import { toBigInt } from "../../../format/pb/index.js";
import { askHttp } from "../../../rpc/tls/index.js";
import type { PdDeps } from "../deps.js";
import { type EtcdLink, MAKE_ROOM } from "./etcd_link.js";
import { isSilence } from "./etcd_members.js";

const CHECK_MS = 10_000;
const TIMEOUT_MS = 5000;
/** Time between two warnings about a member, and between two looks at its quota. */
const REPEAT_MS = 600_000;
/** With etcd's default quota and an idle cluster, ten days are left at this share. */
const WARN_SHARE = 0.5;
const DEFAULT_QUOTA_BYTES = 2 ** 31;
const QUOTA_LINE = /^etcd_server_quota_backend_bytes (\S+)$/m;
const SIZE_LINE = /^etcd_mvcc_db_total_size_in_bytes (\S+)$/m;
const METRICS_BYTES_MAX = 2 ** 24;

function quotaIn(metrics: string): number {
  return Number(QUOTA_LINE.exec(metrics)?.[1]) || DEFAULT_QUOTA_BYTES;
}

export class EtcdSpace {
  private readonly size: Gauge;
  private readonly quota: Gauge;
  private readonly quotas = new Map<string, { bytes: number; readMs: number }>();
  private readonly warnedMs = new Map<string, number>();
  private readonly nearQuota = new Set<string>();
  private isStopped = false;
  private timer: Timer | undefined;

  constructor(
    private readonly link: EtcdLink,
    private readonly deps: Pick<PdDeps, "clock" | "logger" | "metrics">,
  ) {
    const labelNames = ["endpoint"];
    this.size = deps.metrics.gauge({
      name: "pd_etcd_db_size_bytes",
      help: "Size of the database of each member of the etcd that holds PD's data.",
      labelNames,
    });
    this.quota = deps.metrics.gauge({
      name: "pd_etcd_quota_bytes",
      help: "Size at which that member refuses all writes.",
      labelNames,
    });
  }

  /** Whether a member was near its quota when it last answered. */
  get isNearQuota(): boolean {
    return this.nearQuota.size > 0;
  }

  /** Checks all members at once, and again from time to time until `stop`. */
  async start(): Promise<void> {
    await Promise.all(this.link.options.endpoints.map((address, at) => this.check(address, at)));
    if (!this.isStopped) this.timer = startTimer(() => void this.start(), CHECK_MS);
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.stop();
  }

  private async check(endpoint: string, member: number): Promise<void> {
    const reply = await this.link.status(member, TIMEOUT_MS);
    if (reply.ok) {
      const quota = Number(toBigInt(reply.value.dbSizeQuota)) || (await this.quotaOf(endpoint));
      return this.judge(endpoint, Number(toBigInt(reply.value.dbSize)), quota);
    }
    // It may come back with another quota.
    this.quotas.delete(endpoint);
    if (isSilence(reply.error)) return;
    // Some releases answer Status only to root. Their metrics need no user.
    const metrics = (await this.metricsOf(endpoint)) ?? "";
    const size = Number(SIZE_LINE.exec(metrics)?.[1]);
    if (size >= 0) return this.judge(endpoint, size, quotaIn(metrics));
    this.warn(endpoint, "pd cannot see how full etcd is, and will not warn before its quota", {
      err: reply.error.message,
      advice: "let PD read /metrics at this endpoint, or watch etcd's size by other means",
    });
  }

  private judge(endpoint: string, size: number, quota: number): void {
    this.size.set(size, { endpoint });
    this.quota.set(quota, { endpoint });
    this.nearQuota.delete(endpoint);
    if (quota < 0 || size < quota * WARN_SHARE) return;
    this.nearQuota.add(endpoint);
    this.warn(endpoint, "etcd nears its quota, at which pd stops serving", {
      size_bytes: size,
      quota_bytes: quota,
      advice: MAKE_ROOM,
    });
  }

  private warn(endpoint: string, message: string, fields: LogFields): void {
    const nowMs = this.deps.clock.monotonicMs();
    const topic = `${endpoint} ${message}`;
    if (nowMs - (this.warnedMs.get(topic) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS) return;
    this.warnedMs.set(topic, nowMs);
    this.deps.logger.warn(message, { endpoint, ...fields });
  }

  /** Before 3.6, etcd tells its quota only among its metrics. A negative quota means no limit. */
  private async quotaOf(endpoint: string): Promise<number> {
    const readMs = this.deps.clock.monotonicMs();
    const known = this.quotas.get(endpoint);
    if (known !== undefined && readMs - known.readMs < REPEAT_MS) return known.bytes;
    const metrics = await this.metricsOf(endpoint);
    if (metrics === undefined) return known?.bytes ?? DEFAULT_QUOTA_BYTES;
    const bytes = quotaIn(metrics);
    this.quotas.set(endpoint, { bytes, readMs });
    return bytes;
  }

  private async metricsOf(endpoint: string): Promise<string | undefined> {
    const request = { signal: AbortSignal.timeout(TIMEOUT_MS), bytesMax: METRICS_BYTES_MAX };
    try {
      return (await askHttp(endpoint, "/metrics", request, this.link.options.tls)).text;
    } catch (error) {
      rethrowAssertion(error);
      return undefined;
    }
  }
}
