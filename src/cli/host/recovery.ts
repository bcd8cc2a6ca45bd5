/** The steps of `ctl host recover`: all hosts are asked; then PD, the Regions and the roster go on without the lost. */
import { aliveText, ToolError } from "../../base/index.js";
import type { rutilepb } from "../../format/pb/index.js";
import { hostPartOf, runsStore, type StoreState } from "./calls.js";

type Loss = rutilepb.RecoverHostsResponse;

/** What a recovery does to a cluster. Each rejects with ToolError. */
export interface RecoveryTools {
  /** The addresses that the operator has named. */
  readonly endpoints: readonly string[];
  /** Resolves with why the host has not answered, if it has not. */
  ask(address: string, request: rutilepb.IRecoverHostsRequest): Promise<Loss | string>;
  /** Returns the id of the host there; "" if one answers and does not tell, and undefined if none does. */
  look(address: string): Promise<string | undefined>;
  stores(areRemoved: boolean): Promise<readonly StoreState[]>;
  /** Returns a line for each range that loses its majority with the stores `ids`. */
  giveUpStores(ids: readonly number[], isDryRun: boolean): Promise<readonly string[]>;
  /** Lets the roster keep the verdict, and then retires its hosts. */
  retire(verdict: { lostIds: string[]; lines: string[] }): Promise<void>;
  /** Returns the generation that the continuous backup writes, if there is one. */
  backupGeneration?(): Promise<number | undefined>;
  note(text: string): void;
}

export interface Recovery {
  readonly text: string;
  readonly facts: object;
}

const LOST_WRITES = [
  "Acknowledged writes that no survivor had received are lost, and a transaction may be half applied.",
  "A range that had no replica on a survivor comes back empty.",
];
const NO_LOSS = "No range has lost its majority, so no write is lost.";
const LOST_SETTINGS = "PD continues from this host's copy, which may lack the latest changes to its settings.";
const SPLIT =
  "If the lost hosts still run behind a network partition, the result is split-brain, and their writes are lost too.";
/** The roster is part of every meeting of hosts. */
const KEPT_RANGES_MAX = 10;

/** Asks the first host that answers. There may be no leader to ask. */
async function askSurvivor(tools: RecoveryTools): Promise<{ address: string; loss: Loss }> {
  const failures: string[] = [];
  for (const address of tools.endpoints) {
    const loss = await tools.ask(address, {});
    if (typeof loss !== "string") return { address, loss };
    failures.push(`${address}: ${loss}`);
  }
  throw new ToolError(`${failures.join("; ")}; start a surviving host, and specify it with --pd`);
}

/** The survivor may be the one that is cut off. A lost host may also have a new address, which --pd names. */
async function refuseLiving(tools: RecoveryTools, asked: string, { lost }: Loss): Promise<void> {
  const recorded = lost.map(({ address }) => address);
  const addresses = [...new Set([...recorded, ...tools.endpoints])].filter((it) => it !== asked);
  const ids = await Promise.all(addresses.map((address) => tools.look(address)));
  const living = addresses.find((address, at) =>
    ids[at] === "" ? recorded.includes(address) : lost.some(({ id }) => id === ids[at]),
  );
  if (living !== undefined) throw new ToolError(aliveText(living, "this command", asked));
}

/** Returns the ranges that lose their majority, and whether a run before this one has given up stores. */
async function giveUpStores(
  tools: RecoveryTools,
  { lost, survivors }: Loss,
  isDryRun: boolean,
): Promise<{ ranges: readonly string[]; hadBegun: boolean }> {
  const isOn = (hosts: readonly rutilepb.HostRecord[], address: string): boolean =>
    hosts.some((host) => hostPartOf(host.address) === hostPartOf(address));
  const [present, removed] = [await tools.stores(false), await tools.stores(true)];
  const known = [...present, ...removed];
  const isLost = (store: StoreState): boolean =>
    runsStore(lost, known, store) || (isOn(lost, store.address) && !isOn(survivors, store.address));
  const stores = present.filter(isLost);
  const hadBegun = lost.some(
    ({ storeAddress }) => storeAddress !== "" && !stores.some(({ address }) => address === storeAddress),
  );
  // PD buries the stores first, so a run that was cut off may have left Regions without a majority.
  const ids = [...stores, ...(hadBegun ? removed : [])].map(({ id }) => id);
  return { ranges: ids.length === 0 ? [] : await tools.giveUpStores(ids, isDryRun), hadBegun };
}

function backupText(generation: number): string {
  return (
    `The continuous backup may have writes that the survivors lack. They stay in generation ${generation}, ` +
    `and a new one begins. \`rutile ctl undo --from TARGET --generation ${generation} --at TIME\` lists ` +
    "them, and `rutile ctl backup status TARGET` shows the latest time."
  );
}

function kept(ranges: readonly string[]): string[] {
  const more = ranges.length - KEPT_RANGES_MAX;
  return [...ranges.slice(0, KEPT_RANGES_MAX), ...(more > 0 ? [`and ${more} more ranges`] : [])];
}

export async function recover(tools: RecoveryTools, isConfirmed: boolean): Promise<Recovery> {
  const { address, loss: found } = await askSurvivor(tools);
  if (found.lost.length > 0) await refuseLiving(tools, address, found);
  const lostIds = found.lost.map(({ id }) => id);
  const isDue = isConfirmed && found.isForced;
  if (isDue && lostIds.length > 0) tools.note(SPLIT);
  const loss = isDue ? await tools.ask(address, { isConfirmed, hasLooked: true, lostIds }) : found;
  if (typeof loss === "string") throw new ToolError(`${address}: ${loss}; run the command again`);
  const [lost = [], survivors = []] = [loss.lost, loss.survivors].map((hosts) => hosts.map((host) => host.address));
  const facts = { lost, survivors, pd_is_rebuilt: loss.isForced, is_done: isConfirmed };
  const { lines: lastLines = [], lostIds: lastIds = [] } = loss.verdict ?? {};
  if (lost.length === 0 && !loss.isForced) {
    const last = lastLines.length === 0 ? [] : ["The last recovery reported:", ...lastLines];
    const text = ["All hosts answer, so there is nothing to recover.", ...last].join("\n");
    return { text, facts: { ...facts, ranges: [] } };
  }

  // Only a PD that leads can ask the stores.
  const canAsk = isConfirmed || !loss.isForced;
  if (canAsk) tools.note("Asking the surviving stores for their replicas; this can take a minute.");
  const generation = canAsk ? await tools.backupGeneration?.() : undefined;
  const { hadBegun, ranges } = canAsk ? await giveUpStores(tools, loss, !isConfirmed) : { hadBegun: false, ranges: [] };
  const isRepeat = ranges.length === 0 && loss.lost.every(({ id }) => lastIds.includes(id));
  const wasForced = loss.isForced || loss.lost.some(({ state }) => state === "lost");
  const verdictOf = (named: readonly string[]): string[] =>
    isRepeat && lost.length > 0
      ? lastLines
      : [
          `Lost: ${lost.join(", ") || "the data of etcd"}. Surviving: ${survivors.join(", ")}.`,
          ...named,
          ...(!canAsk || hadBegun || ranges.length > 0 ? LOST_WRITES : [NO_LOSS]),
          ...(ranges.length > 0 && generation !== undefined ? [backupText(generation)] : []),
          ...(wasForced ? [LOST_SETTINGS] : []),
        ];
  if (isConfirmed) await tools.retire({ lostIds: loss.lost.map(({ id }) => id), lines: verdictOf(kept(ranges)) });
  const lines = [
    ...verdictOf(ranges),
    ...(!canAsk && lost.length > 0 ? [SPLIT] : []),
    isConfirmed
      ? "The cluster is serving again. The lost hosts can rejoin with empty directories; keep their old directories."
      : "Nothing has changed. If a lost host can still be started, start it. To remove them permanently, add --yes.",
  ];
  return { text: lines.join("\n"), facts: { ...facts, ranges } };
}
