/** A continuous backup with a log of any length, which no store had to write. */
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { utf8 } from "../../../src/base/index.js";
import { backupLocation } from "../../../src/engine/external_storage/index.js";
import { open } from "../../../src/open/index.js";
import { packChanges, SegmentBuilder } from "../../../src/tools/backup/log/segment.js";
import { LogTarget } from "../../../src/tools/backup/log/target.js";
import { tmpDir } from "../tmp.js";
import { backedUp } from "./moments.js";
import type { Bucket } from "./s3_bucket.js";

/** That of `withBucket`. */
const PREFIX = "some/prefix";

/** Fills a bucket with an empty base and `count` segments. Segment i of them puts i under "last", and under i % 100. */
export async function fillWithLog(bucket: Bucket, count: number): Promise<void> {
  const folder = tmpDir("log");
  await (await open(tmpDir("empty"), { config: backedUp(folder) })).close();
  for (const name of readdirSync(folder, { recursive: true })) {
    const path = join(folder, `${name}`);
    if (statSync(path).isFile()) bucket.objects.set(`${PREFIX}/${name}`, readFileSync(path));
  }
  const target = new LogTarget(backupLocation(folder));
  let last = await target.head((await target.end()).number);
  for (let index = 1; index <= count; index++) {
    const [builder, toTs] = [new SegmentBuilder(), last.toTs + 1n];
    const change = { ts: toTs, expiresTs: 0n, value: utf8(`${index}`) };
    const changes = ["last", `${index % 100}`].map((key) => ({ key: utf8(key), ...change }));
    builder.add({ kind: "txn", cf: "", keyspace: "" }, packChanges(changes));
    const links = { number: last.number + 1, id: randomUUID(), previousId: last.id };
    last = { ...last, ...links, fromTs: last.toTs, toTs, pd: undefined };
    const path = PREFIX + target.pathOf(last.number).slice(folder.length);
    bucket.objects.set(path, Buffer.from(await builder.finish(last)));
  }
}

/** Delays each answer. Returns how many requests were under way at most. */
export function slowDown(bucket: Bucket, delayMs: number): { most: number } {
  const seen = { now: 0, most: 0 };
  bucket.serve = ({ apply, response }) => {
    const { body, headers, status } = apply();
    seen.most = Math.max(seen.most, ++seen.now);
    setTimeout(() => {
      seen.now--;
      response.writeHead(status, headers).end(body);
    }, delayMs);
    return undefined;
  };
  return seen;
}
