/**
 * Programs transfer, expire and delete ranges under kills, splits, GC and an S3 that fails. Then 50 random
 * moments are restored, and each must equal the snapshot that a program has read then.
 * @full
 * @variants PLACE=directory,shared,hosts
 * @timeout 900
 * @cluster
 */
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { JoinedCluster } from "../../../../bench/failover/support/joined.js";
import { type Prng, utf8, utf8Decode } from "../../../../src/base/index.js";
import { backupLocation } from "../../../../src/engine/external_storage/index.js";
import { methodInfo } from "../../../../src/format/pb/index.js";
import { callUnary, openChannel } from "../../../../src/pd_client/index.js";
import { packChanges, SegmentBuilder } from "../../../../src/tools/backup/log/segment.js";
import { LogTarget } from "../../../../src/tools/backup/log/target.js";
import { secondsOfTs } from "../../../../src/tools/import_export/index.js";
import { type SeenPair, type SeenSnapshot, snapshotOf } from "../../../support/backup/bank.js";
import {
  backedUp,
  type Config,
  done,
  reaches,
  refused,
  spansOf,
  withRestored,
} from "../../../support/backup/moments.js";
import { type Bucket, refusal, withBucket } from "../../../support/backup/s3_bucket.js";
import { runCtl } from "../../../support/client/ctl.js";
import { eventually } from "../../../support/eventually.js";
import { Subprocess } from "../../../support/process/subprocess.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { testPrng } from "../../../support/seeds.js";
import { tmpDir } from "../../../support/tmp.js";

const PLACE = process.env.PLACE ?? "directory";
const BANK = fileURLToPath(new URL("../../../support/backup/bank.js", import.meta.url));
const MOMENTS = 50;
const GC = {
  "gc.run-interval": "500ms",
  "gc.life-time": "2s",
  "gc.poll-interval": "200ms",
  "gc.max-wait-time": "0s",
};

/** The programs, and all that they have seen. */
class Banks {
  readonly seen: SeenSnapshot[] = [];
  private readonly running: Subprocess[] = [];

  constructor(
    private readonly args: readonly string[],
    private readonly prng: Prng,
  ) {}

  start(): void {
    const bank = new Subprocess([process.execPath, BANK, ...this.args, `${this.prng.nextU32()}`], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    bank.onLine = (line) => this.seen.push(JSON.parse(line));
    this.running.push(bank);
  }

  /** The oldest one owns a shared directory. */
  async kill(count = 1): Promise<void> {
    await Promise.all(this.running.splice(0, count).map((bank) => bank.kill()));
  }

  /** Resolves with a timestamp after so many more snapshots. */
  async goOn(count: number): Promise<bigint> {
    const wanted = this.seen.length + count;
    await eventually("the programs go on", () => this.seen.length >= wanted);
    return BigInt(this.seen.at(-1)?.endTs ?? 0);
  }
}

/** Where the programs run, and its faults. */
interface Site {
  readonly banks: Banks;
  readonly ctl: readonly string[];
  kill(): Promise<void>;
  /** Makes a write that the change feed does not show. */
  bypass(): Promise<unknown>;
  close(): Promise<void>;
}

function inDirectory(config: Config, prng: Prng): Site {
  const [dir, shared] = [tmpDir("moments"), PLACE === "shared"];
  const banks = new Banks([dir, JSON.stringify({ config, shared })], prng);
  for (let count = shared ? 2 : 1; count > 0; count--) banks.start();
  return {
    banks,
    ctl: ["--data-dir", dir],
    kill: () => banks.kill().then(() => banks.start()),
    bypass: () => done("--data-dir", dir, "put", "--no-txn", "stray", "raw"),
    close: () => banks.kill(2),
  };
}

async function onHosts(config: Config, prng: Prng): Promise<Site> {
  const settings = Object.fromEntries(Object.entries(config).map(([key, value]) => [key, JSON.stringify(value)]));
  const cluster = new JoinedCluster({ prepare: (host) => void Object.assign(host.settings, settings) }, 3);
  await cluster.start();
  const banks = new Banks([`rutile://${cluster.endpoints.join()}`, "{}"], prng);
  banks.start();
  const destroy = async ({ address }: { readonly address: string }): Promise<void> => {
    const [channel, range] = [openChannel(address), { startKey: utf8("temp/"), endKey: utf8("temp0") }];
    const reply = await callUnary(channel, methodInfo("tikvpb.Tikv", "UnsafeDestroyRange"), range, 30_000);
    channel.close();
    assert.ok(reply.ok && !reply.value.regionError, JSON.stringify(reply));
  };
  return {
    banks,
    ctl: ["--pd", cluster.endpoints.join()],
    async kill() {
      await cluster.gatherLeaders();
      const [leader] = cluster.stores;
      await leader?.kill();
      await banks.goOn(10);
      await leader?.start();
      await eventually("any host may fail", () =>
        cluster.ctl("status").then(
          () => true,
          () => sleep(200).then(() => false),
        ),
      );
    },
    // Each store does it by itself, so nobody may write there meanwhile.
    async bypass() {
      await banks.kill();
      await eventually("no lock is left", async () => {
        await runCtl("--pd", cluster.endpoints.join(), "scan", "--txn", "--prefix", "temp/");
        return !(await done("--pd", cluster.endpoints.join(), "locks")).includes("temp/");
      });
      await sleep(1000);
      await Promise.all(cluster.stores.map(destroy));
      banks.start();
    },
    close: () => banks.kill().then(() => cluster.close()),
  };
}

/** For a while, S3 refuses requests, drops them, or carries them out without an answer. */
async function failS3(bucket: Bucket, banks: Banks, prng: Prng): Promise<void> {
  const { serve } = bucket;
  const share = prng.pick([2, 4]);
  bucket.serve = (exchange) => {
    if (!prng.ratio(share, 4)) return exchange.apply();
    if (prng.ratio(1, 3)) return refusal(503, "SlowDown");
    if (prng.ratio(1, 2)) exchange.apply();
    return void exchange.response.destroy();
  };
  await banks.goOn(20);
  bucket.serve = serve;
}

/** A base rounds expiries up to whole seconds. */
function linesOf(pairs: readonly SeenPair[], nowTs: bigint): string[] {
  const lasting = pairs.filter(
    ({ expiresTs }) => expiresTs === "0" || secondsOfTs(BigInt(expiresTs)) > secondsOfTs(nowTs),
  );
  return lasting.map(({ expiresTs, key, value }) => `${key}=${value} ${secondsOfTs(BigInt(expiresTs))}`);
}

function checkMoment(target: string, then: SeenSnapshot): Promise<void> {
  return withRestored([target, "--at", then.ts], async (db) => {
    const { pairs, ts } = await snapshotOf(db);
    assert.equal(linesOf(pairs, BigInt(ts)), linesOf(then.pairs, BigInt(ts)), `the moment ${then.ts}`);
  });
}

/** Writes a segment again, with right sums but without its last change of an account. Returns the moment of that. */
async function dropChange(bucket: Bucket, target: string, seen: readonly SeenSnapshot[]): Promise<SeenSnapshot> {
  const log = new LogTarget(backupLocation(target));
  const { marks } = await log.listBases();
  for (const number of (await log.numbers()).filter((it) => it > (marks.at(-1)?.number ?? 0)).reverse()) {
    const found = await log.reading(number, async (head, reader) => {
      const then = seen.find(({ ts }) => BigInt(ts) > head.fromTs && BigInt(ts) <= head.toTs);
      const blocks = [];
      for await (const block of reader.blocks()) blocks.push(block);
      const all = blocks.flatMap(({ changes, part }) => changes.map((change) => ({ change, part })));
      const dropped = all.findLast(
        ({ change }) =>
          change.ts > (marks.at(-1)?.snapshotTs ?? 0n) &&
          change.ts <= BigInt(then?.ts ?? 0) &&
          utf8Decode(change.key).startsWith("account/"),
      );
      if (dropped === undefined) return undefined;
      const builder = new SegmentBuilder();
      for (const { change, part } of all) if (change !== dropped.change) builder.add(part, packChanges([change]));
      bucket.objects.set(log.pathOf(number).replace("s3://bucket/", ""), Buffer.from(await builder.finish(head)));
      return then;
    });
    if (found !== undefined) return found;
  }
  throw new Error("no segment has a transfer before a snapshot");
}

const canRun = PLACE !== "hosts" || requires("etcd", () => hasProgram("etcd"));

(canRun ? test : test.skip)(`${PLACE}: each restored moment equals the snapshot that was read then`, () =>
  withBucket(async (bucket, { location }) => {
    bucket.pageKeys = 1000;
    const prng = testPrng(1);
    const target = `s3://bucket/shop?endpoint=${location.endpoint}&access-key=ACCESS&secret-access-key=SECRET`;
    const config = backedUp(target, GC);
    const site = PLACE === "hosts" ? await onHosts(config, prng) : inDirectory(config, prng);
    const { banks, ctl } = site;
    try {
      await reaches(target);
      const split = async (): Promise<void> => {
        const key = `${prng.pick(["account", "cart", "session"])}/${prng.below(30)}`;
        const [{ id }] = JSON.parse((await runCtl(...ctl, "--json", "region", "--txn", "--key", key)).out);
        await runCtl(...ctl, "operator", "add", "split-region", "--txn", `${id}`, key);
      };
      const s3 = () => failS3(bucket, banks, prng);
      const both = () => Promise.all([s3(), site.kill()]);
      const bypass = async (): Promise<void> => {
        const before = await banks.goOn(1);
        await site.bypass();
        await eventually("a new base", async () => (await reaches(target)) > before);
      };
      const faults = [site.kill, site.kill, both, s3, s3, split, split, split, bypass];
      prng.shuffle(faults);
      for (const fault of faults) await banks.goOn(prng.range(3, 12)).then<unknown>(fault);
      await reaches(target, await banks.goOn(20));
      // On a slow machine, most moments so far fall into the gap, or before the first base.
      await reaches(target, await banks.goOn(2 * MOMENTS));
      await eventually("GC has run", async () => {
        const [safePoint] = JSON.parse((await sleep(200).then(() => runCtl(...ctl, "--json", "gc"))).out);
        return BigInt(safePoint.timestamp) > BigInt(banks.seen[0]?.ts ?? 0);
      });
      assert.ok(JSON.parse((await runCtl(...ctl, "--json", "regions")).out).length > 1, "Regions have split");
    } finally {
      await site.close();
    }

    await done("backup", "verify", target);
    const spans = await spansOf(target);
    // A base that begins before all stores have heard of the backup is a single moment.
    assert.is(
      spans.filter(({ first, last }) => last > first).length,
      2,
      `only the bypass leaves a gap: ${await done("backup", "status", target)}`,
    );
    const isCovered = ({ ts }: SeenSnapshot): boolean =>
      spans.some(({ first, last }) => first <= BigInt(ts) && BigInt(ts) <= last);
    const covered = banks.seen.filter(isCovered);
    assert.ok(covered.length >= 2 * MOMENTS, `${covered.length} of ${banks.seen.length}`);
    prng.shuffle(covered);
    for (const then of covered.slice(0, MOMENTS)) await checkMoment(target, then);
    for (const { ts } of banks.seen.filter((it) => !isCovered(it)).filter((_, at) => at % 10 === 0))
      await refused("--data-dir", tmpDir("never"), "restore", target, "--at", ts);

    const planted = await dropChange(bucket, target, covered);
    const verdict = await checkMoment(target, planted).then(
      () => "it passed",
      (error: Error) => error.message,
    );
    assert.match(verdict, /^the moment \d+$/, verdict);
  }),
);

test.run();
