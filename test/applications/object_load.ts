/** Changes objects of one resource of Kubernetes, watches them, and compares both with what was acknowledged. */
import { createInterface } from "node:readline";
import * as assert from "uvu/assert";
import { eventually } from "../support/eventually.js";
import type { ApiServer } from "./api_server.js";

interface Item {
  readonly metadata: {
    readonly name: string;
    readonly resourceVersion: string;
    readonly labels?: { readonly count: string };
  };
}

interface List {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string };
  readonly items: readonly Item[];
}

interface Change {
  readonly type: "ADDED" | "MODIFIED" | "DELETED" | "ERROR";
  readonly object: Item;
}

const WORKERS = 2;
const ROUNDS = 20;
const COUNTER = "counter";
/** The object whose event ends the watch. */
const LAST = "last";

const countOf = ({ metadata }: Item): number => Number(metadata.labels?.count ?? 0);
const versionOf = ({ metadata }: Item): string => `${metadata.name}@${metadata.resourceVersion}`;

export class ObjectLoad {
  /** What was acknowledged: versions that were written, and names that were deleted. */
  private readonly written: string[] = [];
  private readonly deleted: string[] = [];
  /** Versions that nobody has tried to delete. */
  private readonly kept: string[] = [];
  private readonly changes: Change[] = [];
  private names = 0;
  private rounds = 0;
  private isStopping = false;

  constructor(
    private readonly server: ApiServer,
    private readonly resource: string,
  ) {}

  /** Works until `stop`, then checks. */
  async run(): Promise<void> {
    const counter = await this.ensure(COUNTER);
    const workers = Array.from({ length: WORKERS }, () => this.work());
    await Promise.all([
      this.watch(counter.metadata.resourceVersion),
      Promise.all(workers).then(() => this.ensure(LAST)),
    ]);
    await this.check();
  }

  async progress(): Promise<void> {
    const aim = this.rounds + ROUNDS;
    await eventually(`changes of ${this.resource}`, () => this.rounds >= aim || this.isStopping);
  }

  stop(): void {
    this.isStopping = true;
  }

  private create(name: string): Promise<Item | undefined> {
    return this.server.call("POST", this.resource, { metadata: { name } });
  }

  private call(method: string, name: string, body?: Item): Promise<Item | undefined> {
    return this.server.call(method, `${this.resource}/${name}`, body);
  }

  private ensure(name: string): Promise<Item> {
    return eventually(name, async () => (await this.create(name)) ?? this.call("GET", name));
  }

  private async work(): Promise<void> {
    while (!this.isStopping) {
      const created = await eventually("a new object", () => this.create(`n${this.names++}`));
      const { name } = created.metadata;
      this.written.push(versionOf(created));
      if (this.rounds++ % 3 > 0) this.kept.push(versionOf(created));
      else if (await this.call("DELETE", name)) this.deleted.push(name);
      this.written.push(versionOf(await eventually("an increment", () => this.increment())));
    }
  }

  private async increment(): Promise<Item | undefined> {
    const old = await this.call("GET", COUNTER);
    if (old === undefined) return undefined;
    const labels = { count: String(countOf(old) + 1) };
    return this.call("PUT", COUNTER, { metadata: { ...old.metadata, labels } });
  }

  /** As a controller does, it continues a watch that ends from the last version that it saw. */
  private async watch(first: string): Promise<void> {
    await eventually("the last event", async () => {
      const from = this.changes.at(-1)?.object.metadata.resourceVersion ?? first;
      const input = await this.server.open("GET", `${this.resource}?watch=1&resourceVersion=${from}`);
      for await (const line of createInterface({ input })) {
        const change: Change = JSON.parse(line);
        assert.not.match(line, '"code":410', `the history of ${this.resource} is gone: ${line}`);
        if (input.statusCode !== 200 || change.type === "ERROR") continue;
        this.changes.push(change);
        if (change.object.metadata.name !== LAST) continue;
        input.destroy();
        return true;
      }
      return false;
    });
  }

  /** Returns the versions of all objects, read in pages; without `at`, the newest. */
  private async list(at?: number): Promise<string[]> {
    const versions: string[] = [];
    let from = at === undefined ? "" : `resourceVersion=${at}&resourceVersionMatch=Exact`;
    for (;;) {
      const path = `${this.resource}?limit=10&${from}`;
      const page = await eventually(path, () => this.server.call<List>("GET", path));
      versions.push(...page.items.map(versionOf));
      if (!page.metadata.continue) return versions;
      from = `continue=${page.metadata.continue}`;
    }
  }

  private async check(): Promise<void> {
    const objects = this.changes.map(({ object }) => object);
    const revisions = objects.map(({ metadata }) => Number(metadata.resourceVersion));
    assert.equal(
      revisions,
      [...new Set(revisions)].sort((a, b) => a - b),
      "order of events",
    );
    const seen = new Set(objects.map(versionOf));
    assert.equal(
      this.written.filter((version) => !seen.delete(version)),
      [],
      "writes without an event of their own",
    );
    const counts = objects.filter(({ metadata }) => metadata.name === COUNTER).map(countOf);
    assert.equal(
      counts,
      counts.map((_, i) => i + 1),
      "counts",
    );

    const watched = new Map<string, string>();
    for (const { object, type } of this.changes) {
      if (type === "DELETED") watched.delete(object.metadata.name);
      else watched.set(object.metadata.name, versionOf(object));
    }
    const listed = await this.list(revisions.at(-1));
    assert.equal(listed.sort(), [...watched.values()].sort(), "the list and the watch");
    const newest = await this.list();
    assert.equal(
      this.kept.filter((version) => !newest.includes(version)),
      [],
      "lost objects",
    );
    assert.equal(
      this.deleted.filter((name) => watched.has(name)),
      [],
      "deleted objects",
    );
  }
}
