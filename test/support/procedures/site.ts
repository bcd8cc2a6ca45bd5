/** A cluster of processes under load, and the tools of its operator: `rutile ctl`, signals and directories. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { compareBytes, EMPTY_BYTES, equalBytes, toHex } from "../../../src/base/index.js";
import { sleep } from "../../../src/base/timers/index.js";
import { PEER_ROLE } from "../../../src/format/region/index.js";
import type { LocatedRegion } from "../../../src/pd_client/index.js";
import { type Ran, runCtl } from "../client/ctl.js";
import { blocksOf } from "../docs/pages.js";
import { eventually } from "../eventually.js";
import { tmpDir } from "../tmp.js";
import { Host, type Program, type Settings, THIS_PROGRAM } from "./host.js";
import { connectPatiently, LETTERS, Load, MODES, type Mode } from "./load.js";

export type Row = Readonly<Record<string, unknown>>;

export interface SiteOptions {
  readonly mode: Mode;
  /** Default: this build. */
  readonly program?: Program;
  /** Without it, the members are plain, which loopback allows. */
  readonly secretFile?: string;
  readonly pd?: Settings;
  readonly store?: Settings;
}

const SECRET_KEY = "security.secret-file";
const POLL_MS = 150;
const DRAIN_SECONDS = 60;
const REGIONS_MAX = 1000;
/** Coprime to the number of letters, so that splits spread over all keys. */
const SPLIT_STRIDE = 7;
const QUICK: Settings = {
  "raftstore.raft-base-tick-interval": '"200ms"',
  "raftstore.pd-heartbeat-tick-interval": '"1s"',
  "raftstore.pd-store-heartbeat-tick-interval": '"500ms"',
};

/** Returns the keys of a configuration file in "Install PD and stores". Flags replace its addresses and paths. */
function installed(file: string, secretFile: string | undefined): Settings {
  const block = blocksOf("docs/operate/cluster.md", "toml").find(({ text }) => text.includes(file));
  const lines = [...(block?.text ?? "").matchAll(/^(\S+) = (.+)$/gm)];
  assert.ok(lines.length > 0, `the manual shows ${file}`);
  const settings = Object.fromEntries(lines.map(([, key, value]) => [key, value]));
  const { [SECRET_KEY]: shown, ...others } = settings;
  assert.ok(shown, `${file} names the secret`);
  return secretFile === undefined ? others : { ...others, [SECRET_KEY]: JSON.stringify(secretFile) };
}

/** Waits until `condition` holds. While it throws, as when PD has no leader, it does not hold. */
export async function until<T>(what: string, condition: () => T | Promise<T>): Promise<NonNullable<Exclude<T, false>>> {
  let last: unknown = "";
  const attempt = async (): Promise<T | undefined> => {
    try {
      const value = await condition();
      if (value !== false && value !== undefined) return value;
    } catch (error) {
      last = error;
    }
    await sleep(POLL_MS);
    return undefined;
  };
  return eventually(what, attempt).catch((error: Error) => {
    throw new Error(`${error.message} ${last}`);
  }) as Promise<NonNullable<Exclude<T, false>>>;
}

export class Site {
  readonly dir = tmpDir("site");
  readonly pds: Host[] = [];
  /** All stores that ever were, in the order of their addition. */
  readonly stores: Host[] = [];
  private load_: Load | undefined;
  /** The ids of all regions that were ever seen. */
  private readonly regionIds = new Set<number>();
  private splits = 0;

  constructor(private readonly options: SiteOptions) {}

  get load(): Load {
    return this.load_ as Load;
  }

  /** The first PD. */
  get pd(): Host {
    return this.pds[0] as Host;
  }

  get runningStores(): Host[] {
    return this.stores.filter(({ isRunning }) => isRunning);
  }

  get endpoints(): string[] {
    return this.pds.map(({ address }) => address);
  }

  newPd(settings: Settings = {}): Host {
    const name = `pd-${this.pds.length + 1}`;
    const all = { ...installed("pd.toml", this.options.secretFile), ...this.options.pd, ...settings };
    const pd = new Host("pd", name, join(this.dir, name), this.program, all);
    this.pds.push(pd);
    return pd;
  }

  /** Returns a store with an empty directory, in a zone of its own. */
  newStore(program = this.program): Host {
    const name = `store-${this.stores.length + 1}`;
    const store = new Host("store", name, join(this.dir, name), program, {
      ...installed("store-1.toml", this.options.secretFile),
      ...QUICK,
      ...MODES[this.options.mode].settings,
      "server.labels": `{ zone = "${name}", host = "${name}" }`,
      "pd.endpoints": JSON.stringify(this.endpoints),
      ...this.options.store,
    });
    this.stores.push(store);
    return store;
  }

  /** Starts a store, and learns its id. */
  async addStore(store = this.newStore()): Promise<Host> {
    await (store.isRunning ? store.ready() : store.start());
    const isOwn = ({ address }: Row): boolean => address === store.address;
    const row = await until("PD knows the store", async () => (await this.ctl("stores")).find(isOwn));
    store.id = Number(row.id);
    return store;
  }

  /** Starts what is missing of a PD and `count` stores, and then the load on several regions. */
  async start(count = 3): Promise<void> {
    if (this.pds.length === 0) await this.newPd().start();
    while (this.stores.length < count) this.newStore();
    await Promise.all(this.stores.map((store) => this.addStore(store)));
    this.load_ = new Load(await connectPatiently(this.endpoints, this.options.secretFile), this.options.mode);
    this.load.resume();
    await this.replicated(Math.min(count, 3));
    for (let i = 0; i < 2; i++) await this.splitAnew();
  }

  /** Runs `rutile ctl` once. */
  tryCtl(...args: (string | number)[]): Promise<Ran> {
    const running = this.pds.filter(({ isRunning }) => isRunning).map(({ address }) => address);
    const pd = running.length > 0 ? running : this.endpoints;
    const { secretFile } = this.options;
    const secret = secretFile === undefined ? [] : ["--secret-file", secretFile];
    return runCtl("--json", "--pd", pd.join(), ...secret, ...args.map(String));
  }

  /** Repeats `rutile ctl` until it succeeds, since leaders come and go on a busy machine. */
  ctl(...args: (string | number)[]): Promise<Row[]> {
    return until(`ctl ${args.join(" ")}`, async () => {
      const { code, error, out } = await this.tryCtl(...args);
      if (code !== 0) throw new Error(`${out} ${error}`);
      return out === "" ? [] : [JSON.parse(out) as Row | Row[]].flat();
    });
  }

  /** Waits until the answer of `rutile ctl`, as JSON, matches. */
  async shows(pattern: RegExp, ...args: (string | number)[]): Promise<void> {
    await until(`ctl ${args.join(" ")} shows ${pattern}`, async () => {
      const text = JSON.stringify(await this.ctl(...args));
      if (!pattern.test(text)) throw new Error(text);
      return true;
    });
  }

  /** Waits until PD shows a store in this state. */
  async hasState({ id }: Host, state: string): Promise<void> {
    await this.shows(new RegExp(`"id":"?${id}\\b[^}]*"state":"${state}"`), "stores", "--all");
  }

  /** Returns PD's regions, once they cover all keys and each has a leader. */
  regions(): Promise<LocatedRegion[]> {
    return until("regions cover all keys", async () => {
      const reply = await this.load.client.pd.scanRegions(EMPTY_BYTES, EMPTY_BYTES, REGIONS_MAX);
      if (!reply.ok) throw new Error(reply.error.message);
      const all = reply.value;
      for (const { id } of all) this.regionIds.add(id);
      const isWhole = all.every(
        ({ leader, startKey }, at) => leader !== undefined && equalBytes(startKey, all[at - 1]?.endKey ?? EMPTY_BYTES),
      );
      return isWhole && all.at(-1)?.endKey.length === 0 && all;
    });
  }

  async regionAt(key: Uint8Array): Promise<LocatedRegion> {
    const all = await this.regions();
    return all.findLast(({ startKey }) => compareBytes(startKey, key) <= 0) as LocatedRegion;
  }

  /** Waits until each region has `count` voters, all on running stores and up to date. */
  async replicated(count = 3): Promise<void> {
    await until(`${count} replicas of each region`, async () => {
      const running = this.runningStores.map(({ id }) => id);
      const wrong = (await this.regions()).find(
        ({ downPeerIds, peers, pendingPeerIds }) =>
          peers.length !== count ||
          downPeerIds.length + pendingPeerIds.length > 0 ||
          peers.some(({ role, storeId }) => role !== PEER_ROLE.voter || !running.includes(storeId)),
      );
      if (wrong !== undefined) throw new Error(JSON.stringify([wrong.id, wrong.peers]));
      return true;
    });
  }

  /** Returns how many replicas a store has, and how many of them lead. */
  async share({ id }: Host): Promise<{ replicas: number; leaders: number }> {
    const all = await this.regions();
    return {
      replicas: all.filter(({ peers }) => peers.some(({ storeId }) => storeId === id)).length,
      leaders: all.filter(({ leader }) => leader?.storeId === id).length,
    };
  }

  /** Adds an operator and waits for its end, so that no second one follows it. Throws PD's refusal. */
  async operate(name: string, regionId: number, ...args: (string | number)[]): Promise<void> {
    const { code, error } = await this.tryCtl("operator", "add", name, regionId, ...args);
    if (code !== 0) throw new Error(error);
    await until(`the end of ${name}`, async () =>
      (await this.ctl("operator", "list")).every(({ region }) => Number(region) !== regionId),
    );
  }

  /** Splits at a key, and asserts that the new region has an id that no region ever had. */
  async split(key: Uint8Array): Promise<void> {
    await this.regions();
    const known = new Set(this.regionIds);
    await until(`a split at ${toHex(key)}`, async () => {
      const { id, startKey } = await this.regionAt(key);
      if (equalBytes(startKey, key)) return true;
      await this.operate("split-region", id, `0x${toHex(key)}`);
      return equalBytes((await this.regionAt(key)).startKey, key);
    });
    const left = (await this.regions()).find(({ endKey }) => equalBytes(endKey, key));
    assert.not.ok(known.has(left?.id as number), `region id ${left?.id} is given twice`);
  }

  /** Merges the region that ends at a key into the one that begins there. */
  async merge(key: Uint8Array): Promise<void> {
    await until(`a merge at ${toHex(key)}`, async () => {
      const all = await this.regions();
      const at = all.findIndex(({ startKey }) => equalBytes(startKey, key));
      if (at < 0) return true;
      await this.operate("merge-region", all[at - 1]?.id as number, all[at]?.id as number);
      return false;
    });
  }

  /** Splits among the keys of the load, at a key that is no boundary yet. Returns it. */
  async splitAnew(): Promise<Uint8Array> {
    const turn = ++this.splits;
    const letter = LETTERS[(turn * SPLIT_STRIDE) % LETTERS.length];
    const key = this.load.regionKey(`${letter}-${turn}`, turn);
    await this.split(key);
    return key;
  }

  /** What must hold after each procedure: writes and splits go on, nothing is lost, nobody has died. */
  async check(): Promise<void> {
    this.load.resume();
    await this.splitAnew();
    await this.load.goesOn();
    await this.load.check();
    assert.equal(this.deaths, []);
  }

  /** Restarts a store as "Rolling restart" says. */
  async drainAndRestart(store: Host, program = store.program): Promise<void> {
    const [drained] = await this.ctl("drain", store.id, "--wait", DRAIN_SECONDS);
    assert.is(drained?.can_stop, true);
    await store.restart(program);
    await this.ctl("undrain", store.id);
  }

  /** Copies the directory of a stopped member. Returns the function that puts the copy in its place. */
  copyOf({ dir }: Host): () => void {
    const copy = join(tmpDir("copy"), "data");
    cpSync(dir, copy, { recursive: true });
    return () => {
      rmSync(dir, { recursive: true });
      cpSync(copy, dir, { recursive: true });
    };
  }

  /** Returns what helps to understand a failure. */
  describe(): string {
    const logs = this.hosts.map(({ log, name }) => `--- ${name}\n${log.slice(-1000)}`);
    return [...this.deaths, ...(this.load_?.errors.slice(-3) ?? []), ...logs].join("\n");
  }

  async close(): Promise<void> {
    await this.load_?.close();
    await Promise.all(this.hosts.map((host) => host.kill()));
  }

  private get program(): Program {
    return this.options.program ?? THIS_PROGRAM;
  }

  private get hosts(): Host[] {
    return [...this.pds, ...this.stores];
  }

  private get deaths(): string[] {
    return this.hosts.flatMap(({ deaths }) => deaths);
  }
}
