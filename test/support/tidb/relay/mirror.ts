/**
 * A store of API V2 in the test's own process, for what cannot be asked of the store that TiDB uses: a
 * keyspace, no kernels, a thread. Each set of pairs that it is given gets a keyspace of its own.
 */
import { rmSync } from "node:fs";
import { assert, concatBytes, EMPTY_BYTES, MIB, NULL_LOGGER, NULL_METRICS } from "../../../../src/base/index.js";
import { loadKernels } from "../../../../src/base/kernel/index.js";
import type { Engine } from "../../../../src/engine/index.js";
import {
  API_VERSION,
  dataKey,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  keyspacePrefix,
  newWrite,
  SHORT_VALUE_MAX_BYTES,
  WRITE_TYPE,
} from "../../../../src/format/codec/index.js";
import { coprocessor } from "../../../../src/format/pb/index.js";
import { coprMetrics } from "../../../../src/store/server/copr/metrics.js";
import { coprRpcs } from "../../../../src/store/server/copr/service.js";
import { isStatus, type Rpc } from "../../../../src/store/server/rpc.js";
import { type Fixture, startFixture } from "../../store/fixture.js";

const START_TS = 5n;
const COMMIT_TS = 6n;
export const READ_TS = 7n;

/** Pairs of a table, and a name that only the same pairs have. */
export interface Content {
  readonly name: string;
  readonly pairs: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[];
}

/** Where a copy lies: what comes before its keys, and what a request for it has to say. */
export interface Copy {
  readonly prefix: Uint8Array;
  readonly fields: Pick<coprocessor.IRequest, "context" | "startTs">;
}

/** Writes versions straight into an engine, where a read at READ_TS sees them. A transaction costs far more. */
export async function writeCommitted(engine: Engine, pairs: Content["pairs"], prefix = EMPTY_BYTES) {
  const batch = engine.newWriteBatch();
  for (const { key, value } of pairs) {
    const encoded = dataKey(keyFromRaw(concatBytes(prefix, key)));
    const shortValue = value.length <= SHORT_VALUE_MAX_BYTES ? value : undefined;
    const write = newWrite({ type: WRITE_TYPE.put, startTs: START_TS, shortValue });
    batch.put("write", keyAppendTs(encoded, COMMIT_TS), encodeWrite(write));
    if (shortValue === undefined) batch.put("default", keyAppendTs(encoded, START_TS), value);
  }
  if (pairs.length > 0) await engine.write(batch, { sync: false });
}

export class Mirror {
  private readonly copies = new Map<string, Promise<Copy>>();
  private lastInThread: Promise<unknown> = Promise.resolve();
  private readonly rpc: Rpc;
  /** What the store has logged as faults since the last answer. */
  private readonly faults: unknown[] = [];

  private constructor(private readonly fixture: Fixture) {
    const { clock, store } = fixture;
    const error = (_message: string, _fields: unknown, fault: unknown): void => {
      this.faults.push(fault);
    };
    [this.rpc] = coprRpcs({
      ...{ clock, storage: store.storage, logger: { ...NULL_LOGGER, error } },
      ...{ observe: coprMetrics(NULL_METRICS), looksUpRows: true },
    }) as [Rpc];
  }

  /** The clock of the fixture stands still, so a request moves to a thread at once, or never. */
  static async start(engine: Engine, hasKernels: boolean, inThread = false): Promise<Mirror> {
    const readThreadAfterMs = inThread ? 0 : Number.POSITIVE_INFINITY;
    const storage = {
      apiVersion: API_VERSION.V2,
      enableRequestBatch: hasKernels,
      readThreadAfterMs,
    };
    const deps = { kernels: loadKernels({ memoryBytes: 24 * MIB }) };
    return new Mirror(await startFixture({ engine, storage, deps }));
  }

  copy({ name, pairs }: Content): Promise<Copy> {
    const copy = this.copies.get(name) ?? this.write(this.copies.size + 1, pairs);
    this.copies.set(name, copy);
    return copy;
  }

  async ask(request: coprocessor.IRequest): Promise<coprocessor.IResponse> {
    const { clock, store } = this.fixture;
    const context = { clock, storage: store.storage, logger: NULL_LOGGER };
    const served = await this.rpc.serve(context, coprocessor.Request.encode(request).finish());
    if (this.faults.length > 0) throw this.faults.pop();
    assert(!isStatus(served), "the coprocessor answers every request");
    return coprocessor.Response.decode(served);
  }

  /** For a mirror that sends every request to a thread. One at a time, so that each finds a free one. */
  askInThread(request: coprocessor.IRequest): Promise<coprocessor.IResponse> {
    const answer = this.lastInThread.then(() => this.ask(request));
    this.lastInThread = answer.catch(() => {});
    return answer;
  }

  async close(): Promise<void> {
    await this.fixture.store.stop();
    const { engine } = this.fixture;
    await engine.close();
    // A long run has many mirrors, one after the other, and their files lie in memory.
    if (engine.path !== "") rmSync(engine.path, { recursive: true });
  }

  private async write(keyspaceId: number, pairs: Content["pairs"]): Promise<Copy> {
    const { ctx, engine } = this.fixture;
    const prefix = keyspacePrefix("txn", keyspaceId);
    await writeCommitted(engine, pairs, prefix);
    const context = {
      regionId: ctx.regionId,
      regionEpoch: { confVer: ctx.confVer, version: ctx.version },
      peer: { id: ctx.peerId, storeId: ctx.storeId },
      apiVersion: ctx.apiVersion,
      keyspaceId,
    };
    return { prefix, fields: { context, startTs: Number(READ_TS) } };
  }
}
