/** `rutile ctl` region-properties, consistency-check, mvcc-scan: the data of single replicas. */
import type { Command } from "commander";
import { errorMessage, rethrowAssertion, ToolError } from "../../base/index.js";
import { sleep } from "../../base/timers/index.js";
import { dataRange, keyFromRaw, keyToRaw, originKey } from "../../format/codec/index.js";
import { type debugpb, methodInfo } from "../../format/pb/index.js";
import type { LocatedRegion } from "../../pd_client/index.js";
import { RangeSet } from "../../tools/import_export/index.js";
import { listOption } from "../repeats.js";
import { countFrom, idOf } from "./arguments.js";
import { checkBounds } from "./array_keys.js";
import { wireKeyNamed, wirePrefixNamed } from "./boundaries.js";
import { allRegions } from "./cluster.js";
import type { CtlContext } from "./context.js";
import { type DebugClient, mustLocate, NO_TIMEOUT, withDebug } from "./debug_client.js";
import type { Row } from "./output.js";
import { mvccRows } from "./txn.js";

const PROPERTIES = methodInfo("debugpb.Debug", "GetRegionProperties");
const SCAN_MVCC = methodInfo("debugpb.Debug", "ScanMvcc");
const CHECK = methodInfo("debugpb.Debug", "CheckRegionConsistency");
const RETRY_MS = 200;

/** Names of properties: a sum, then what must agree for it to compare. */
type Reading = readonly [sum: string, ...conditions: string[]];
const CURRENT: Reading = ["checksum", "region.applied_index", "gc.safe_point"];
const AT_MARK: Reading = ["check.checksum", "check.index", "check.safe_point"];

const CHECK_HELP = `
Each replica computes a checksum of its data. If the Region is being written, all replicas do so at the same
log index. The exit code is 0 if all checksums are equal.
Replace a replica that differs from the others: rutile ctl operator add remove-peer REGION STORE.`;

interface Replica {
  readonly storeId: number;
  readonly properties: ReadonlyMap<string, string>;
}

function replicasOf(debug: DebugClient, { id: regionId, peers }: LocatedRegion): Promise<Replica[]> {
  const ask = async (storeId: number): Promise<[string, string][]> => {
    try {
      const { props } = await debug.ask(storeId, PROPERTIES, { regionId }, NO_TIMEOUT);
      return props.map(({ name, value }) => [name, value]);
    } catch (error) {
      rethrowAssertion(error);
      return [["problem", errorMessage(error)]];
    }
  };
  return Promise.all(peers.map(async ({ storeId }) => ({ storeId, properties: new Map(await ask(storeId)) })));
}

function propertyRows(replicas: readonly Replica[]): Row[] {
  const names = new Set(replicas.flatMap(({ properties }) => [...properties.keys()]));
  return [...names].map((name) => {
    const values = replicas.map(({ properties, storeId }) => [`store_${storeId}`, properties.get(name)]);
    return { name, ...Object.fromEntries(values) };
  });
}

function verdictOf(
  replicas: readonly Replica[],
  [sum, ...conditions]: Reading,
): { result: string; detail: string | undefined } {
  const all = (name: string): (string | undefined)[] => replicas.map(({ properties }) => properties.get(name));
  const agree = (name: string): boolean => new Set(all(name)).size === 1;
  const shown = (name: string): string =>
    `${name}: ${replicas.map(({ properties, storeId }) => `${properties.get(name)} on store ${storeId}`).join(", ")}`;
  const problem = all("problem").find((text) => text !== undefined);
  if (problem !== undefined) return { result: "undecided", detail: problem };
  if (agree(sum)) return { result: "equal", detail: undefined };
  const apart = conditions.find((name) => !agree(name));
  return {
    result: apart === undefined ? "DIFFERENT" : "undecided",
    detail: shown(apart ?? sum),
  };
}

async function checkRow(debug: DebugClient, region: LocatedRegion, tries: number): Promise<Row> {
  let firstIndex: number | undefined;
  for (let left = tries - 1; ; left--) {
    const replicas = await replicasOf(debug, region);
    const indexes = (name: string): number[] => replicas.map(({ properties }) => Number(properties.get(name)));
    // A sum of an earlier check says nothing about today's data.
    firstIndex ??= Math.max(0, ...indexes("region.applied_index").filter(Number.isFinite));
    const isMarked = Math.min(...indexes("check.index")) > firstIndex;
    const verdict = verdictOf(replicas, isMarked ? AT_MARK : CURRENT);
    // A difference is checked again too: a range that is destroyed vanishes store by store.
    if (verdict.result === "equal" || left === 0)
      return { region: region.id, replicas: region.peers.length, ...verdict };
    // Only the leader takes it, and that may have changed.
    await Promise.all(
      region.peers.map(({ storeId }) => debug.ask(storeId, CHECK, { regionId: region.id }).catch(rethrowAssertion)),
    );
    await sleep(RETRY_MS * (tries - left));
  }
}

/** Adds the commands to `ctl`. */
export function addReplicaCommands(ctl: Command, context: CtlContext): void {
  ctl
    .command("region-properties")
    .description("shows the rows, versions and bytes of a Region on each of its stores")
    .argument("<region>", "region id", idOf)
    .action((id: number) =>
      withDebug(context, async (debug, pd) => propertyRows(await replicasOf(debug, await mustLocate(pd, id)))),
    );
  ctl
    .command("consistency-check")
    .description("compares the data of a Region's replicas")
    .argument("[region]", "region id (default: all regions, one at a time)", idOf)
    .option("--tries <count>", "maximum attempts per Region", countFrom(1), 5)
    .addHelpText("after", CHECK_HELP)
    .action((id: number | undefined, { tries }: { tries: number }) =>
      withDebug(context, async (debug, pd) => {
        const regions = id === undefined ? await allRegions(pd, Number.POSITIVE_INFINITY) : [await mustLocate(pd, id)];
        const rows: Row[] = [];
        for (const region of regions) rows.push(await checkRow(debug, region, tries));
        const open = rows.filter(({ result }) => result !== "equal").length;
        if (open > 0) context.fail(new ToolError(`${open} of ${rows.length} regions differ or are undecided`));
        return rows;
      }),
    );
  ctl
    .command("mvcc-scan")
    .description("shows the locks and versions of transactional keys on one store")
    .argument("<store>", "store id", idOf)
    .argument("[start]", "first key; in API V2 an array, or hex with its keyspace's prefix")
    .argument("[end]", "end key, exclusive (default: to the end)")
    .addOption(listOption("--prefix <key>", "only keys with this prefix, spelled like the first key", String))
    .option("--limit <count>", "most keys", countFrom(1), 100)
    .action((storeId: number, from = "", to = "", { limit, prefix = [""] }: { limit: number; prefix?: string[] }) =>
      withDebug(context, async (debug, pd) => {
        checkBounds([from, to], prefix);
        const bounds = { start: await wireKeyNamed(context, pd, from), end: await wireKeyNamed(context, pd, to) };
        const prefixes = await Promise.all(prefix.map((text) => wirePrefixNamed(context, pd, text)));
        let found: debugpb.ScanMvccResponse[] = [];
        for (const { end, start } of new RangeSet(prefixes).within(bounds).ranges) {
          if (found.length > limit) break;
          const range = dataRange(keyFromRaw(start), end.length === 0 ? end : keyFromRaw(end));
          const request = { fromKey: range.start, toKey: range.end, limit: limit + 1 - found.length };
          found = found.concat(await debug.collect(storeId, SCAN_MVCC, request));
        }
        if (found.length > limit) context.stoppedAt(limit);
        return found.slice(0, limit).flatMap(({ info, key }) =>
          mvccRows(info ?? {}, context).map((row) => ({
            key: context.showWireKey(keyToRaw(originKey(key))),
            ...row,
          })),
        );
      }),
    );
}
