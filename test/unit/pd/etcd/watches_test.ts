/** Watches on a stream: what a client gets, in which order, and when it does not read. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../src/base/index.js";
import { etcdserverpb, toBigInt } from "../../../../src/format/pb/index.js";
import { StreamWatches, WATCHES_MAX } from "../../../../src/pd/server/etcd/watches.js";
import { EtcdParts } from "../../../support/pd/etcd_parts.js";

const { WatchCreateRequest, WatchRequest } = etcdserverpb;
const { FilterType } = WatchCreateRequest;

/** A stream that takes `room` responses, then no more until it is read again. */
class Stream {
  readonly watches: StreamWatches;
  room = Number.POSITIVE_INFINITY;
  private got: etcdserverpb.IWatchResponse[] = [];

  constructor(readonly parts: EtcdParts) {
    const isFree = (): boolean => this.room > 0;
    this.watches = new StreamWatches(parts.store, parts.changes, {
      get isFree() {
        return isFree();
      },
      send: (response) => {
        this.room--;
        this.got.push(response);
      },
    });
    parts.changes.listen(() => this.watches.pump());
  }

  create(key: string, more: etcdserverpb.IWatchCreateRequest = {}): void {
    this.watches.create(new WatchCreateRequest({ key: utf8(key), ...more }));
    this.watches.pump();
  }

  /** What was sent since the last call: "id: +key=value@revision -key@revision". */
  take(): string[] {
    return this.got.splice(0).map(lineOf);
  }

  readAll(): void {
    this.room = Number.POSITIVE_INFINITY;
    this.watches.pump();
  }
}

function eventText({ kv, prevKv, type }: NonNullable<etcdserverpb.IWatchResponse["events"]>[0]) {
  const value = (bytes: Uint8Array | null | undefined): string => utf8Decode(bytes ?? new Uint8Array(0));
  const old = prevKv ? `(${value(prevKv.value)})` : "";
  const text = type === 1 ? `-${value(kv?.key)}` : `+${value(kv?.key)}=${value(kv?.value)}`;
  return `${text}@${kv?.modRevision}${old}`;
}

function lineOf(response: etcdserverpb.IWatchResponse): string {
  const { cancelReason, canceled, compactRevision, created, events, fragment } = response;
  const words = [
    created && "created",
    canceled && "canceled",
    cancelReason,
    compactRevision && `compacted ${compactRevision}`,
    ...(events ?? []).map(eventText),
    fragment && "more",
  ];
  return `${toBigInt(response.watchId ?? 0)}: ${words.filter(Boolean).join(" ")}`;
}

test("a watch gets each revision once, when it is on disk", async () => {
  const parts = new EtcdParts();
  const stream = new Stream(parts);
  stream.create("a");
  assert.equal(stream.take(), ["0: created"]);
  parts.kv.isHeld = true;
  parts.change("a=1");
  await new Promise((resolve) => setImmediate(resolve));
  stream.create("a", { startRevision: 2 });
  assert.equal(stream.take(), ["1: created"]);
  parts.kv.isHeld = false;
  await parts.settle();
  parts.change("a", "b=1");
  await parts.settle();
  assert.equal(stream.take(), ["0: +a=1@2", "1: +a=1@2", "0: -a@3", "1: -a@3"]);
});

test("from a revision, of a range, with old values, without puts or deletes", async () => {
  const parts = new EtcdParts();
  for (const texts of [["a/1=1"], ["b=1", "a/2=2"], ["a/1=3"], ["a/2"]]) parts.change(...texts);
  await parts.settle();
  const stream = new Stream(parts);
  const prefix = { rangeEnd: utf8("a0"), startRevision: 3 };
  stream.create("a/", { ...prefix, prevKv: true });
  stream.create("a/", { ...prefix, filters: [FilterType.NOPUT] });
  stream.create("a/", { ...prefix, filters: [FilterType.NODELETE] });
  stream.create("b", { rangeEnd: utf8("\0"), startRevision: 1 });
  stream.create("a/1", { startRevision: 6 });
  assert.equal(stream.take(), [
    ...["0: created", "0: +a/2=2@3 +a/1=3@4(1) -a/2@5(2)"],
    ...["1: created", "1: -a/2@5", "2: created", "2: +a/2=2@3 +a/1=3@4"],
    ...["3: created", "3: +b=1@3", "4: created"],
  ]);
});

test("ids: given, chosen, taken; a cancelled watch is silent", async () => {
  const parts = new EtcdParts();
  const stream = new Stream(parts);
  stream.create("a", { watchId: 1 });
  for (const key of ["a", "a"]) stream.create(key);
  stream.create("a", { watchId: 2 });
  stream.create("b", { rangeEnd: utf8("a") });
  stream.create("a", { watchId: -7 });
  const cancel = (watchId: number): void => stream.watches.request(new WatchRequest({ cancelRequest: { watchId } }));
  for (const id of [0, 0, 99, -7]) cancel(id);
  parts.change("a=1");
  await parts.settle();
  assert.equal(stream.take(), [
    ...["1: created", "0: created", "2: created"],
    "-1: created canceled mvcc: duplicate watch ID provided on the WatchStream",
    "-1: created canceled mvcc: watcher range is empty",
    ...["-7: created", "0: canceled", "-7: canceled", "1: +a=1@2", "2: +a=1@2"],
  ]);
});

test("a client that does not read holds up nobody, and goes on where it was", async () => {
  const parts = new EtcdParts();
  const slow = new Stream(parts);
  const quick = new Stream(parts);
  for (const stream of [slow, quick]) for (const key of ["a", "b"]) stream.create(key);
  for (const stream of [slow, quick]) stream.take();
  slow.room = 1;
  for (let count = 1; count <= 3; count++) {
    parts.change(`a=${count}`, `b=${count}`);
    await parts.settle();
  }
  assert.is(quick.take().length, 6);
  assert.equal(slow.take(), ["0: +a=1@2"]);
  // The watch that got nothing comes first.
  slow.room = 1;
  slow.watches.pump();
  assert.equal(slow.take(), ["1: +b=1@2 +b=2@3 +b=3@4"]);
  slow.readAll();
  assert.equal(slow.take(), ["0: +a=2@3 +a=3@4"]);
});

test("compaction ends the watches that have not seen what is gone, and no others", async () => {
  const parts = new EtcdParts();
  const stream = new Stream(parts);
  stream.create("a");
  stream.take();
  stream.room = 0;
  for (const value of ["1", "2", "3"]) parts.change(`a=${value}`);
  await parts.settle();
  await parts.kvWriter.save(parts.store.history.compact(3n));
  stream.create("a", { startRevision: 3 });
  stream.readAll();
  assert.equal(stream.take(), ["1: created", "0: canceled compacted 3", "1: +a=2@3 +a=3@4"]);
  assert.is(stream.watches.size, 1);
});

test("a response ends after 1,000 events or 256 KiB, a revision is whole unless fragments are taken", async () => {
  const parts = new EtcdParts();
  for (let count = 0; count < 1500; count++) parts.change(`n${count}=1`);
  const large = "x".repeat(400 * 1024);
  parts.change(`l1=${large}`, `l2=${large}`, `l3=${large}`);
  parts.change(`l1=${large}`);
  await parts.settle();
  const stream = new Stream(parts);
  const counts = (): string[] =>
    stream.take().map((line) => `${line.split("+").length - 1}${line.endsWith("more") ? "…" : ""}`);
  const all = { rangeEnd: utf8("\0") };
  stream.create("n", { ...all, startRevision: 2 });
  assert.equal(counts(), ["0", "1000", "500"]);
  stream.create("l", { ...all, startRevision: 1400 });
  assert.equal(counts(), ["0", "105", "1"]);
  stream.create("l", { rangeEnd: utf8("m"), startRevision: 1502, fragment: true });
  assert.equal(counts(), ["0", "2…", "1", "1"]);
});

test("progress is reported when all watches have seen everything", async () => {
  const parts = new EtcdParts();
  const stream = new Stream(parts);
  stream.create("a", { progressNotify: true });
  stream.create("b");
  stream.take();
  stream.room = 0;
  parts.change("a=1");
  await parts.settle();
  stream.watches.request(new WatchRequest({ progressRequest: {} }));
  stream.watches.notify();
  assert.equal(stream.take(), []);
  stream.readAll();
  assert.equal(stream.take(), ["0: +a=1@2", "-1: "]);
  stream.watches.notify();
  assert.equal(stream.take(), ["0: "]);
});

test("a stream has 10,000 watches at most", () => {
  const stream = new Stream(new EtcdParts());
  const request = new WatchCreateRequest({ key: utf8("a") });
  for (let count = 0; count <= WATCHES_MAX; count++) stream.watches.create(request);
  assert.is(stream.take().at(-1), "-1: created canceled too many watches on this stream");
});

test.run();
