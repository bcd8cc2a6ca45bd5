/**
 * The life of a cluster of real processes, under the operator and the laws of test/sim/hosts/life.ts. Some hosts
 * run an older program. A host that stands still takes the place of one that is cut off.
 */
import { renameSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { Prng } from "../../../src/base/index.js";
import { type Client, open } from "../../../src/open/index.js";
import { eventually } from "../eventually.js";
import type { Program } from "../procedures/host.js";
import { PATIENCE } from "../procedures/load.js";
import { type Machines, sameLine, startLine } from "./machines.js";

const STEPS = 3;
const ADVICE_ROUNDS = 100;
const ADVICE_PAUSE_MS = 2000;
/** The operator gives an election so many rounds before he believes that hosts are lost. */
const LEADERLESS_ROUNDS = 10;

export class RealLife {
  private numbers = [1, 2, 3];
  private lastNumber = 3;
  private readonly isSameLine: boolean;
  private readonly frozen = new Set<number>();
  /** The acknowledged writes that no recovery has given up. */
  private written: string[] = [];
  private writes = 0;

  constructor(
    private readonly machines: Machines,
    private readonly prng: Prng,
    private readonly old: Program,
  ) {
    this.isSameLine = prng.ratio(1, 3);
  }

  async live(): Promise<void> {
    const { machines, prng } = this;
    for (const number of this.numbers) {
      const isOld = prng.ratio(1, 2);
      console.log(`host ${number} is ${isOld ? "old" : "new"}`);
      machines.at(number).program = isOld ? this.old : undefined;
      machines.at(number).launch(this.isSameLine ? sameLine(number) : startLine(number));
    }
    await machines.tolerant(this.ctl("status"));
    for (let step = 0; step < STEPS; step++) {
      await this.write();
      const number = prng.pick(this.numbers);
      const [name, act] = prng.pick(Object.entries(this.acts(number)));
      console.log(`-- ${name}: ${number}`);
      await act();
      await sleep(prng.pick([0, 700, 3000]));
      await this.heal();
      await this.checkWrites();
    }
    // Law 2.
    await machines.at(prng.pick(this.numbers)).kill();
    await this.write();
    await this.checkWrites();
  }

  private ctl(words: string, numbers = this.numbers): string {
    return `rutile ctl --pd ${numbers.map((number) => `10.0.0.${number}`).join()} ${words}`;
  }

  /** It names all hosts, so it fails if they are of two clusters. */
  private async withClient(work: (db: Client) => Promise<unknown>): Promise<void> {
    const hosts = this.numbers.map((number) => this.machines.at(number).address);
    const db = await open(`rutile://${hosts.join()}`, PATIENCE);
    await work(db).finally(() => db.close());
  }

  private async write(): Promise<void> {
    const key = `write ${this.writes++}`;
    await this.withClient((db) => db.put(key, key));
    this.written.push(key);
  }

  private checkWrites(): Promise<void> {
    const { written } = this;
    return this.withClient(async (db) =>
      assert.equal(await db.text.batchGet(written), written, "law 1: a write is lost"),
    );
  }

  private freeze(number: number): void {
    this.machines.at(number).signal("SIGSTOP");
    this.frozen.add(number);
  }

  private thaw(): void {
    for (const number of this.frozen) this.machines.at(number).signal("SIGCONT");
    this.frozen.clear();
  }

  /** A new disk gets today's program. */
  private async replace(number: number): Promise<void> {
    const machine = this.machines.at(number);
    await machine.kill();
    machine.wipe();
    machine.program = undefined;
    machine.launch();
  }

  private add(): void {
    const machine = this.machines.at(++this.lastNumber);
    machine.program = this.prng.ratio(1, 2) ? this.old : undefined;
    machine.launch(sameLine(this.lastNumber, this.numbers));
    this.numbers.push(this.lastNumber);
  }

  private async upgrade(number: number): Promise<void> {
    const machine = this.machines.at(number);
    await machine.process.stop();
    machine.program = undefined;
    await machine.start();
  }

  private async upgradeAll(): Promise<void> {
    for (const number of this.numbers) if (this.machines.at(number).program !== undefined) await this.upgrade(number);
    await this.heal();
  }

  private async recover(numbers: number[]): Promise<string> {
    const { out } = await this.machines.run(this.ctl("host recover --yes", numbers));
    console.log(out.trim());
    if (/Acknowledged writes .* are lost/.test(out)) this.written = [];
    const other = /run the command on 10\.0\.0\.(\d+)/.exec(out)?.[1];
    return other === undefined ? out : this.recover([Number(other)]);
  }

  /** Law 3. It does what the hosts and `status` say, and nothing else. */
  private async heal(): Promise<void> {
    const { machines } = this;
    this.thaw();
    let said = "";
    for (let round = 0, leaderless = 0; round < ADVICE_ROUNDS; round++) {
      const { code, out } = await machines.run(this.ctl("status"));
      const stopped = this.numbers.filter((number) => !machines.at(number).isRunning);
      if (code === 0 && stopped.length === 0) return;
      for (const number of stopped) await this.revive(number);
      const logged = this.numbers.map((number) => machines.at(number).takeNews());
      const advised = /host remove ([\w.:]+)`/.exec(logged.join())?.[1];
      if (advised !== undefined) await machines.run(this.ctl(`host remove ${advised}`));
      leaderless = /host recover`/.test(out) && stopped.length === 0 ? leaderless + 1 : 0;
      if (leaderless >= LEADERLESS_ROUNDS) await this.recover(this.numbers);
      said = out;
      await sleep(ADVICE_PAUSE_MS);
    }
    assert.unreachable(`law 3: the advice does not end in a yes: ${said}`);
  }

  private async revive(number: number): Promise<void> {
    const machine = this.machines.at(number);
    const { code, out } = await machine.ended();
    const words = code === null ? "" : out.slice(-2000);
    const named = /start with --join (\S+)/.exec(words)?.[1];
    if (named !== undefined) machine.line += ` --join ${named}`;
    if (/was removed|aside|empty directory/.test(words)) await this.replace(number);
    else machine.launch();
  }

  private acts(number: number): Record<string, () => unknown> {
    const { machines, prng } = this;
    const machine = machines.at(number);
    const others = this.numbers.filter((other) => other !== number);
    return {
      "kill two": () => Promise.all([machine.kill(), machines.at(prng.pick(others)).kill()]),
      upgrade: () => this.upgrade(number),
      "replace a disk": () => this.replace(number),
      "remove and replace, unreached at first": async () => {
        await machines.must(this.ctl(`host remove 10.0.0.${number}`));
        await machine.ended();
        for (const other of others) this.freeze(other);
        await this.replace(number);
        await sleep(8000);
      },
      add: () => this.numbers.length < 4 && this.add(),
      "recover while all answer": async () => assert.match(await this.recover([number]), "nothing to recover"),
      "recover beside one that stands still": async () => {
        // The last step may have added it, and nobody misses a host that has not joined yet.
        await eventually("it has joined", async () =>
          (await machines.run(this.ctl("status"))).out.includes(`\n10.0.0.${number} `),
        );
        this.freeze(number);
        await this.write();
        assert.match(await this.recover(others), "no write is lost");
      },
      "recover while the others stand still": async () => {
        for (const other of others) this.freeze(other);
        await this.recover([number]);
        this.thaw();
        // Nothing tells a side that still serves from the other, until they have met.
        if (this.written.length === 0)
          await eventually("law 1: the others stop", () => others.every((other) => !machines.at(other).isRunning));
      },
      "lose all others, and recover twice": async () => {
        await Promise.all(others.map((other) => machines.at(other).kill()));
        const first = await this.recover([number]);
        const second = await this.recover([number]);
        assert.not.match(second, "no write is lost");
        // The older program keeps no verdict.
        if (machine.program === undefined && /Acknowledged writes/.test(first))
          assert.match(second, "Acknowledged writes");
      },
      clone: async () => {
        await this.upgradeAll();
        const clone = machines.at(++this.lastNumber);
        this.freeze(number);
        machine.copyTo(clone);
        this.thaw();
        const { out } = await clone.launch(sameLine(this.lastNumber, this.numbers)).ended();
        assert.match(out, "is a copy of the host");
      },
      "move all": async () => {
        const before = this.numbers.map((each) => machines.at(each));
        await Promise.all(before.map((each) => each.kill()));
        this.numbers = before.map(() => ++this.lastNumber);
        for (const [at, each] of this.numbers.entries()) {
          renameSync(join(before[at]?.dir ?? "", "data"), join(machines.at(each).dir, "data"));
          machines.at(each).launch(sameLine(each, this.numbers));
        }
        await machines.tolerant(this.ctl("status"));
      },
    };
  }
}
