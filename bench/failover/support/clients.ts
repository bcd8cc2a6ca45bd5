/** The clients that live through a fault. Each has default settings, its own connections and one kind of call. */
import { EventEmitter, once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@grpc/grpc-js";
import { utf8 } from "../../../src/base/index.js";
import { methodInfo } from "../../../src/format/pb/index.js";
import { open } from "../../../src/open/index.js";
import { callUnary, openChannel } from "../../../src/pd_client/index.js";
import { buildGo, verdictOf } from "../../../test/support/interop.js";
import type { TextClient } from "../../../test/support/procedures/load.js";
import { Subprocess } from "../../../test/support/process/subprocess.js";
import type { Cluster } from "./cluster.js";
import type { Ledger } from "./ledger.js";

export interface Caller {
  call(turn: number): Promise<unknown>;
  close(): Promise<unknown> | undefined;
}

type Connect = (cluster: Cluster, ledger: Ledger) => Promise<Caller>;

const ETCD_PUT = methodInfo("etcdserverpb.KV", "Put");
const ETCD_TRY_MS = 1000;
const ETCD_PAUSE_MS = 50;

function own(call: (db: TextClient, ledger: Ledger, turn: number) => Promise<unknown>): Connect {
  return async ({ endpoints }, ledger) => {
    const { text } = await open(endpoints);
    return { call: (turn) => call(text, ledger, turn), close: () => text.close() };
  };
}

function write(db: TextClient, ledger: Ledger, turn: number): Promise<void> {
  const key = ledger.newKey("write");
  return ledger.record([key], turn % 2 === 0 ? db.put(key, "1") : db.increment(key));
}

function transact(db: TextClient, ledger: Ledger): Promise<void> {
  const keys = [ledger.newKey("txn"), ledger.newKey("txn")];
  const committed = db.transaction(async (txn) => {
    for (const key of keys) await txn.put(key, `${Number((await txn.get(key)) ?? 0) + 1}`);
  });
  return ledger.record(keys, committed);
}

/** A call lasts from a put to its event. The watch sees the keys of all clients, and so any doubled put. */
async function watcher({ endpoints }: Cluster, ledger: Ledger): Promise<Caller> {
  const { text } = await open(endpoints);
  const watch = text.watch({});
  const events = new EventEmitter().setMaxListeners(0);
  const follow = async (): Promise<void> => {
    const seen = new Set<string>();
    for await (const change of watch) {
      const key = String(change.key);
      if (seen.has(key)) ledger.note(`${key} has two events`);
      seen.add(key);
      events.emit(key);
    }
  };
  const ended = follow();
  await Promise.race([watch.ready, ended]);
  return {
    call() {
      const key = ledger.newKey("watch");
      const event = Promise.race([once(events, key), ended]);
      return Promise.all([event, ledger.record([key], text.put(key, "1"))]);
    },
    close: () => text.close(),
  };
}

let goProgram: Promise<string> | undefined;

function clientGo(kind: "read" | "write"): Connect {
  return async ({ endpoints }, ledger) => {
    goProgram ??= buildGo("current", "calls");
    const go = new Subprocess([await goProgram, ...endpoints]);
    const answers = new EventEmitter().setMaxListeners(0);
    // The calls report the end of the program.
    go.child.stdin?.on("error", () => {});
    go.onLine = (line) => {
      const [, key, error] = /^END (\S+) ?(.*)/.exec(line) ?? [];
      if (key !== undefined) answers.emit(key, error);
    };
    const ended = verdictOf(go).then(({ failed }) => [`client-go has ended: ${failed}`]);
    const ask = async (key: string): Promise<void> => {
      go.child.stdin?.write(`${kind} ${key}\n`);
      const [error] = await Promise.race([once(answers, key), ended]);
      if (error !== "") throw new Error(error);
    };
    return {
      call() {
        const key = ledger.newKey("go");
        return kind === "write" ? ledger.record([key], ask(key)) : ask(key);
      },
      close() {
        go.child.stdin?.end();
        return ended;
      },
    };
  };
}

/** Tries the members in turn, each for a second. */
async function etcdWriter(cluster: Cluster): Promise<Caller> {
  const channels = cluster.etcds.map((member) => openChannel(cluster.addressOf(member)));
  const pair = { key: utf8("control"), value: utf8("1") };
  return {
    async call(turn) {
      for (let at = turn; channels.length > 0; at++) {
        const channel = channels[at % channels.length] as Client;
        if ((await callUnary(channel, ETCD_PUT, pair, ETCD_TRY_MS)).ok) return;
        await sleep(ETCD_PAUSE_MS);
      }
    },
    close(): undefined {
      for (const channel of channels.splice(0)) channel.close();
    },
  };
}

export const CLIENTS = {
  write: own(write),
  read: own((db, ledger) => db.get(ledger.newKey("read"))),
  txn: own(transact),
  watch: watcher,
  go_write: clientGo("write"),
  go_read: clientGo("read"),
  etcd: etcdWriter,
} satisfies Record<string, Connect>;

export type ClientName = keyof typeof CLIENTS;
