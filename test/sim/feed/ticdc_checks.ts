/**
 * What TiCDC does with the rows of one subscription, and the checks at which it would stop. It matches
 * each commit with its prewrite; until the scan has ended, a commit or a rollback may come first.
 * Source: tiflow cdc/kv/{shared_region_worker,matcher}.go.
 */
import { toHex } from "../../../src/base/index.js";
import { cdcpb, toBigInt } from "../../../src/format/pb/index.js";
import { CheckFailed } from "../cluster/view.js";
import type { Change } from "./model.js";

type Row = cdcpb.Event.Row;

/** What the reader of a subscription does with its results. */
export interface ChangeSink {
  readonly isInitialized: boolean;
  onChange(change: Change): void;
  onInitialized(): void;
}

const { LogType } = cdcpb.Event;
const { OpType } = cdcpb.Event.Row;

export function ticdcFailure(message: string): CheckFailed {
  return new CheckFailed("TiCDC's checks", message);
}

function nameOf({ key, startTs }: Row): string {
  return `${toHex(key)} of ${toBigInt(startTs)}`;
}

/** The protocol does not tell an empty old value from none. */
function changeOf(content: Row, { commitTs, opType }: Row): Change {
  if (opType === OpType.UNKNOWN) throw ticdcFailure(`the commit ${nameOf(content)} has no op_type`);
  return {
    key: toHex(content.key),
    startTs: toBigInt(content.startTs),
    commitTs: toBigInt(commitTs),
    value: opType === OpType.DELETE ? undefined : toHex(content.value),
    oldValue: content.oldValue.length === 0 ? undefined : toHex(content.oldValue),
  };
}

export class TicdcMatcher {
  private readonly prewrites = new Map<string, Row>();
  /** The commits and rollbacks that wait for the end of the scan. */
  private readonly early: Row[] = [];

  constructor(private readonly sink: ChangeSink) {}

  take(row: Row): void {
    const { sink } = this;
    switch (row.type) {
      case LogType.INITIALIZED:
        sink.onInitialized();
        for (const type of [LogType.COMMIT, LogType.ROLLBACK]) {
          for (const early of this.early) if (early.type === type) this.take(early);
        }
        break;
      case LogType.COMMITTED:
        sink.onChange(changeOf(row, row));
        break;
      case LogType.PREWRITE:
        // An empty value after another prewrite is taken for a heartbeat.
        if (row.value.length > 0 || !this.prewrites.has(nameOf(row))) {
          this.prewrites.set(nameOf(row), row);
        }
        break;
      case LogType.COMMIT:
      case LogType.ROLLBACK:
        if (sink.isInitialized) this.decide(row);
        else this.early.push(row);
        break;
      default:
        throw ticdcFailure(`a row of type ${row.type}`);
    }
  }

  private decide(row: Row): void {
    const prewrite = this.prewrites.get(nameOf(row));
    this.prewrites.delete(nameOf(row));
    if (row.type === LogType.ROLLBACK) return;
    if (prewrite === undefined) throw ticdcFailure(`the commit ${nameOf(row)} has no prewrite`);
    this.sink.onChange(changeOf(prewrite, row));
  }
}
