/** Machines, their disks, and the network between them. */
import { Prng } from "../../../src/base/index.js";
import type { HostFile } from "../../../src/pd/membership/rules/memory.js";
import { Time } from "../backup/time.js";
import type { Leader, PdData, Replica } from "./data.js";
import type { Etcd, Folder } from "./etcd.js";
import type { HostProcess } from "./process.js";

export const EPOCH_MS = 1_800_000_000_000;

export class Disk {
  file: HostFile | undefined;
  conflict: string | undefined;
  /** The data of a sole PD. */
  pd: PdData | undefined;
  replica: Replica | undefined;
  readonly folders = new Map<number, Folder>();

  copy(): Disk {
    const { conflict, file, pd, replica } = this;
    const copy = Object.assign(new Disk(), { conflict, file, pd });
    copy.replica = replica && { ...replica };
    for (const [epoch, folder] of this.folders) copy.folders.set(epoch, { ...folder });
    return copy;
  }
}

export class Box {
  disk = new Disk();
  /** It cannot be started any more. */
  isGone = false;
  /** Its disk is a clone, for staging. */
  isStaging = false;
  clockAheadMs = 0;
  etcdMinor = 4;
  process: HostProcess | undefined;
  /** The error with which its last process has ended. */
  lastError = "";

  constructor(
    public ip: string,
    public join: readonly string[],
  ) {}

  get address(): string {
    return `${this.ip}:2379`;
  }
}

export const ipOf = (address: string): string => address.replace(/^https:\/\/|:\d+$/g, "");

export class World {
  readonly time = new Time();
  readonly prng: Prng;
  readonly boxes: Box[] = [];
  readonly etcds: Etcd[] = [];
  readonly story: string[] = [];
  /** Each is "IP IP PORT", in both orders; the port may be "all". */
  readonly cuts = new Set<string>();
  /** The hosts that `ctl host remove` was asked to remove. */
  readonly retiredIds = new Set<string>();
  /** The first law that was broken. */
  broken: string | undefined;
  onExit = (_box: Box, _code: string): void => {};
  /** A host has warned, or has said why it exits. */
  onAdvice = (_box: Box, _text: string): void => {};
  onWrite = (_leader: Leader, _number: number): void => {};
  /** A Region goes on without its majority. */
  onLoss = (_leader: Leader): void => {};
  private count = 0;

  constructor(seed: number) {
    this.prng = new Prng((BigInt(seed) + 1n) * 0x9e3779b97f4a7c15n);
  }

  get running(): HostProcess[] {
    return this.boxes.flatMap(({ process }) => process ?? []);
  }

  next(): number {
    return ++this.count;
  }

  say(text: string): void {
    this.story.push(`${(this.time.nowMs / 1000).toFixed(1)} ${text}`);
  }

  fail(text: string): void {
    this.broken ??= text;
    this.say(`BROKEN ${text}`);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.time.after(ms, resolve));
  }

  at(address: string): HostProcess | undefined {
    const ip = ipOf(address);
    return this.boxes.find((box) => box.ip === ip && box.process !== undefined)?.process;
  }

  cut(one: string, other: string, port = "all"): void {
    this.cuts.add(`${one} ${other} ${port}`).add(`${other} ${one} ${port}`);
  }

  links(from: string, to: string, port: number): boolean {
    const { cuts } = this;
    return cuts.size === 0 || !(cuts.has(`${from} ${to} all`) || cuts.has(`${from} ${to} ${port}`));
  }
}
