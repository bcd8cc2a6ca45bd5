/**
 * The contexts of a turn's transactional commands, each decoded once. Hot path.
 *
 * TiDB names the statement in each context, so their bytes differ. Commands form a group if their
 * contexts mean the same to storage, and such contexts share one `TxnContext`.
 */
import {
  BATCH_COMMAND_CONTEXT,
  BATCH_CONTEXT_BYTES,
  BATCH_CONTEXT_PTR,
} from "../../kernel/index.js";
import { kvrpcpb, StrictReader } from "../../pb/index.js";
import type { TxnContext } from "../../storage/index.js";
import { isOtherCluster } from "../context.js";
import { txnContext } from "../txn/context.js";
import type { TurnTables } from "./tables.js";

/** Distinct contexts of a region that a new one is compared with. */
const COMPARED_MAX = 8;

export interface DecodedContext {
  readonly message: kvrpcpb.Context;
  /** The same object for all commands of a group. */
  readonly ctx: TxnContext;
}

export class TxnContexts {
  private readonly byRow = new Map<number, DecodedContext | undefined>();
  private readonly byRegion = new Map<number, TxnContext[]>();

  constructor(
    private readonly tables: TurnTables,
    private readonly clusterId: bigint,
  ) {}

  /** Returns the context of a command; undefined if it is damaged or names another cluster. */
  of(command: number): DecodedContext | undefined {
    const index = this.tables.word(command + BATCH_COMMAND_CONTEXT);
    if (!this.byRow.has(index)) this.byRow.set(index, this.decode(index));
    return this.byRow.get(index);
  }

  private decode(index: number): DecodedContext | undefined {
    const { tables } = this;
    const row = tables.layout.contexts + index * BATCH_CONTEXT_BYTES;
    let message: kvrpcpb.Context;
    try {
      message = kvrpcpb.Context.decode(new StrictReader(tables.copyOf(row + BATCH_CONTEXT_PTR)));
    } catch {
      // The slow path meets the damage again and reports it.
      return undefined;
    }
    if (isOtherCluster(message, this.clusterId)) return undefined;
    return { message, ctx: this.shared(txnContext(message)) };
  }

  private shared(ctx: TxnContext): TxnContext {
    const known = this.byRegion.get(ctx.regionId) ?? [];
    const same = known.find((other) => isSame(other, ctx));
    if (same !== undefined) return same;
    if (known.length < COMPARED_MAX) this.byRegion.set(ctx.regionId, [...known, ctx]);
    return ctx;
  }
}

/** Compares all fields, also those that are added to the type later. Lists are equal if both are empty. */
function isSame(a: TxnContext, b: TxnContext): boolean {
  for (const name of Object.keys(a) as (keyof TxnContext)[]) {
    if (a[name] !== b[name] && !(isEmptyList(a[name]) && isEmptyList(b[name]))) return false;
  }
  return true;
}

function isEmptyList(value: unknown): boolean {
  return Array.isArray(value) && value.length === 0;
}
