/**
 * An engine port that can join several writes into one batch. A round uses it to write Raft's records
 * together with what the delegates can apply (fsm/raft.ts), which saves the second native write and its
 * trip to another thread. Hot path.
 */
import { assert } from "../../base/index.js";
import { type BatchIndex, type Engine, WriteBatchBuilder } from "../../engine/index.js";
import type { EnginePort } from "../types/engine_port.js";

interface Joined {
  readonly callbacks: (() => void)[];
  sync: boolean;
}

export class JoiningPort implements EnginePort {
  readonly engine: Engine;
  /** The same port, for the writes of the log. */
  readonly log: EnginePort;
  private joined: Joined | undefined;
  /** The records of the writes that are being joined. The port copies them, so it serves every round. */
  private readonly batch = new WriteBatchBuilder();

  constructor(private readonly port: EnginePort) {
    this.engine = port.engine;
    this.log = {
      engine: port.engine,
      write: (bytes, sync, onDone, index) => this.write(bytes, sync, onDone, index, true),
    };
  }

  write(
    representation: Uint8Array,
    sync: boolean,
    onDone: () => void,
    index?: BatchIndex,
    isLog = false,
  ): void {
    const { joined } = this;
    if (joined === undefined) {
      this.port.write(representation, sync, onDone, index);
      return;
    }
    this.batch.addAll(representation, index);
    if (isLog) joined.callbacks.unshift(onDone);
    else joined.callbacks.push(onDone);
    joined.sync ||= sync;
  }

  /**
   * Submits all that `writes` writes to this port as one batch, which is synced if one part asks for
   * it. The log's part is called back first, so that Raft learns of an entry's end before its peer learns of
   * the effects. The others follow in their order.
   */
  join(writes: () => void): void {
    assert(this.joined === undefined, "joined writes do not nest");
    const joined: Joined = { callbacks: [], sync: false };
    this.joined = joined;
    writes();
    this.joined = undefined;
    if (joined.callbacks.length === 0) return;
    const onWritten = (): void => {
      for (const onDone of joined.callbacks) onDone();
    };
    this.port.write(this.batch.bytes(), joined.sync, onWritten, this.batch.index());
    this.batch.clear();
  }
}
