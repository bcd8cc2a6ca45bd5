/** A program's directory with a continuous backup in a folder. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Client, open } from "../../../src/open/index.js";
import { eventually } from "../eventually.js";
import { LogLines } from "../log_lines.js";
import { tmpDir } from "../tmp.js";
import { backedUp, type Config, reaches } from "./moments.js";

export class Shop {
  readonly folder = tmpDir("continuous");
  readonly dir = join(this.folder, "data");
  readonly target = join(this.folder, "backup");
  readonly log = new LogLines();

  constructor(private readonly config: Config = {}) {}

  async with<T>(work: (db: Client) => Promise<T>, dir = this.dir): Promise<T> {
    const db = await open(dir, { config: backedUp(this.target, this.config), log: this.log });
    return work(db).finally(() => db.close());
  }

  /** Puts a pair, and returns a moment after it once the backup has that. */
  async mark(db: Client, key: string, value: string): Promise<bigint> {
    await reaches(this.target);
    await db.put(key, value);
    const ts = await db.timestamp();
    await reaches(this.target, ts);
    return ts;
  }

  warned(text: RegExp): Promise<unknown> {
    return eventually(`${text}`, () => this.warnings().some((line) => text.test(line)));
  }

  files(): string[] {
    const names = readdirSync(this.target, { recursive: true }).map((name) => join(this.target, `${name}`));
    return names.filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile()).sort();
  }

  warnings(): string[] {
    const warned = this.log.lines.filter(({ level }) => level === "warn");
    return warned.map(({ fields, message }) => `${message}: ${fields.reason}`);
  }
}
