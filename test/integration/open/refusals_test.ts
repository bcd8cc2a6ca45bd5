/**
 * A refusal names the key and a rule. Pasted into the configuration, that rule allows the call.
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect, open } from "../../../src/open/index.js";
import { TestAuthority } from "../../support/certificates.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { blocksOf } from "../../support/docs/pages.js";
import { KEY_MODES } from "../../support/key_modes.js";
import { startRutile } from "../../support/process/rutile_process.js";

const authority = new TestAuthority();
const [server, tls] = [authority.issue("server"), authority.issue("app")];
const SAMPLE = blocksOf("docs/operate/security.md", "toml").flatMap(({ text }) => /{ name = "app".*}/.exec(text) ?? []);

type Db = Awaited<ReturnType<typeof open>>;
/** What the refusal names, and a call. Each call has a prefix of its own, made of `p`. */
type Call = readonly [named: string, call: (db: Db, p: string) => Promise<unknown>, readsFirst?: true];

async function firstChange(db: Db, prefix: string): Promise<void> {
  for await (const _ of db.watch({ prefix: [prefix], initial: true })) break;
}

const CALLS: readonly Call[] = [
  ['the key ["P",1]', (db, p) => db.get([p, 1])],
  ['the key ["P",1]', (db, p) => db.put([p, 1], "1")],
  ['the key "P/1"', (db, p) => db.put(`${p}/1`, "1")],
  ['the key ["P",1]', (db, p) => db.transaction((txn) => txn.lockKeys([[p, 1]]), { pessimistic: true })],
  // A client must not take these words for a store's.
  ['the key ["P","rolled back"]', (db, p) => db.transaction((txn) => txn.put([p, "rolled back"], "1"))],
  ['the key ["P","invalid cf"]', (db, p) => db.get([p, "invalid cf"])],
  ['the key "P/a"', (db, p) => db.batchPut(["/a", ":b"].map((rest) => ({ key: p + rest, value: "1" })))],
  ['the keys that begin with ["P"]', (db, p) => db.scan({ prefix: [p] }).toArray()],
  ['the keys from ["P",1] to ["P",5]', (db, p) => db.scan({ start: [p, 1], end: [p, 5], reverse: true }).toArray()],
  ['the keys that begin with "P/"', (db, p) => db.count({ prefix: `${p}/` })],
  ['the keys that begin with ["P"]', (db, p) => db.deleteRange({ prefix: [p] }), true],
  ['the key ["P",1]', (db, p) => db.increment([p, 1]), true],
  ['the keys that begin with ["P"]', (db, p) => firstChange(db, p)],
  ['the lock "P"', async (db, p) => (await db.lock(p)).release(), true],
];

/** Direct calls, with raw calls in TiKV's batches; and TiKV's protocol in single calls. */
const WAYS = [{}, { batchCommands: false }];

async function tryMode(mode: "V1" | "V2"): Promise<void> {
  const start = (rules: readonly string[]) =>
    startRutile({
      config: [
        ...Object.entries(KEY_MODES[mode]).map((entry) => entry.join(" = ")),
        ...(["ca", "cert", "key"] as const).map((name) => `security.${name}-path = "${server[name]}"`),
        'log.level = "debug"',
        `security.access-rules = [${rules}]`,
      ].join("\n"),
    });

  /** Gives each call of each way to `attempt`, and asserts that the server has logged none of the keys. */
  async function tryAll(
    rules: readonly string[],
    attempt: (call: () => Promise<unknown>, named: string, readsFirst?: true) => Promise<unknown>,
  ): Promise<void> {
    const node = await start(rules);
    try {
      const { pd } = node.ready;
      await using owner = await open(`rutile://${pd}`, { tls: server, ...PATIENT });
      for (const [way, options] of WAYS.entries()) {
        await using db = await open(`rutile://${pd}`, { tls, ...PATIENT, ...options });
        await db.put(["user", 1], "the manual's rule covers this key");
        const attempts = CALLS.map(async ([named, call, readsFirst], at) => {
          const prefix = `private${way}-${at}.`;
          await owner.put([prefix, "unseen"], "1");
          await attempt(() => call(db, prefix), named.replaceAll("P", prefix), readsFirst);
        });
        await Promise.all(attempts);
        await using raw = await connect(pd, { tls, ...PATIENT, ...options });
        await attempt(() => raw.get(`private-raw${way}`), `the key "private-raw${way}"`);
      }
    } finally {
      await node.stop();
    }
    assert.not.match(node.output(), new RegExp(`private|${Buffer.from("private").toString("hex")}`, "i"));
  }

  const suggested: string[] = [];
  await tryAll(SAMPLE, async (call, named, readsFirst) => {
    const message = await rejection(call());
    assert.match(message, `for ${named}${mode === "V2" ? " in keyspace 0" : ""}; `, message);
    assert.not.match(message, /unseen/, message);
    assert.match(message, /^RUTILE:Client:Refused/, message);
    const rules = /security\.access-rules: ({.*})/.exec(message)?.[1] as string;
    if (readsFirst) assert.match(message, 'with "write" if the client also changes these keys');
    suggested.push(readsFirst ? rules.replace('"read"', '"write"') : rules);
  });
  await tryAll([...SAMPLE, ...suggested], (call) => call());
}

test("in API V1 and V2, each refusal names its key, and a rule that then allows the call", async () => {
  await Promise.all([tryMode("V1"), tryMode("V2")]);
});

test.run();
