/**
 * The contexts of a turn's transactional commands, each decoded once. Hot path.
 *
 * TiDB names the statement in each context, so their bytes differ. Commands form a group if their
 * contexts mean the same to storage, and such contexts share one `TxnContext`.
 */
import { BATCH_COMMAND_CONTEXT, BATCH_CONTEXT_BYTES, BATCH_CONTEXT_PTR } from "../../../base/kernel/index.js";
import { raiseAssertion } from "../../../base/timers/index.js";
import type { TxnContext } from "../../storage/index.js";
import type { ContextDecoder, DecodedContext } from "../txn/context.js";
import type { TurnTables } from "./tables.js";

/** Distinct contexts of a region that a new one is compared with. */
const COMPARED_MAX = 8;

export class TxnContexts {
  private readonly byRow = new Map<number, DecodedContext | undefined>();
  private readonly byRegion = new Map<number, TxnContext[]>();

  constructor(
    private readonly tables: TurnTables,
    private readonly decoder: ContextDecoder,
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
    const at = tables.word(row + BATCH_CONTEXT_PTR);
    try {
      const decoded = this.decoder.decode(tables.arena.u8.subarray(at, at + tables.word(row + BATCH_CONTEXT_PTR + 4)));
      return decoded && { message: decoded.message, ctx: this.shared(decoded.ctx) };
    } catch (error) {
      raiseAssertion(error);
      // The slow path meets the damage again and reports it.
      return undefined;
    }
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
