/** One snapshot between two stores of a RaftCluster, sent as the real transport does. */
import * as assert from "uvu/assert";
import type { RaftMessage, SnapshotSink, SnapshotSource } from "../../../src/store/raftstore/index.js";
import type { TestStore } from "./cluster.js";

/** How often a held stream asks again, and how soon a stream notices that one end is down. */
const POLL_MS = 10;

/** Where a stream is: the receiver has written `chunk` chunks. */
export interface StreamView {
  readonly from: number;
  readonly to: number;
  readonly regionId: number;
  readonly chunk: number;
}

/** What happens to a stream before its next chunk. */
export type StreamVerdict = "go" | "hold" | "cut";

/** Calls `onEnd` once: when the snapshot has arrived, or with the reason why it has not. */
export function streamSnapshot(
  from: TestStore,
  to: TestStore,
  message: RaftMessage,
  onEnd: (problem?: string) => void,
): void {
  const { regionId, toPeer } = message;
  const metadata = message.message?.snapshot?.metadata;
  assert.ok(metadata, "a snapshot message has a snapshot");
  const source = from.live.snapshots.open({ regionId, term: metadata.term, index: metadata.index }, toPeer.id);
  const sink = source === undefined ? "the snapshot is gone" : to.live.snapshots.receive(message);
  if (typeof sink === "string") {
    source?.close();
    onEnd(sink);
  } else pump(from, to, message, source as SnapshotSource, sink, onEnd);
}

function pump(
  from: TestStore,
  to: TestStore,
  message: RaftMessage,
  source: SnapshotSource,
  sink: SnapshotSink,
  onEnd: (problem?: string) => void,
): void {
  const { cluster, live: sender } = from;
  const receiver = to.live;
  let [chunk, isOver] = [0, false];
  const end = (problem?: string): void => {
    isOver = true;
    source.close();
    onEnd(problem);
  };
  const cut = (): void => {
    sink.abort();
    end("the stream is cut");
  };
  const unlessOver = (action: () => void) => (): void => void (isOver || action());
  const watch = unlessOver(() => {
    if (from.store === sender && to.store === receiver) cluster.timers.after(POLL_MS, watch);
    else cut();
  });
  const read = unlessOver(() => {
    const verdict = cluster.onChunk({ from: from.id, to: to.id, regionId: message.regionId, chunk });
    if (verdict === "cut") cut();
    else if (verdict === "hold")
      cluster.timers.after(
        POLL_MS,
        unlessOver(() => source.ready(read)),
      );
    else {
      const bytes = source.next();
      cluster.afterLink(unlessOver(() => sink.ready(unlessOver(() => write(bytes)))));
    }
  });
  const write = (bytes: Uint8Array | undefined): void => {
    if (bytes !== undefined) {
      assert.is(sink.write(bytes), undefined);
      chunk++;
      source.ready(read);
      return;
    }
    sink.finish((problem) => {
      if (isOver) return;
      if (problem === undefined) to.store?.router.onRaftMessage(message);
      end(problem);
    });
  };
  watch();
  source.ready(read);
}
