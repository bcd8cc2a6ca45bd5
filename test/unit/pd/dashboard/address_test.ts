/**
 * Filters are in the address: what is typed goes there, and a view shows what the address names. The
 * views run on a document of the test, which it makes global.
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";

class FakeElement {
  readonly attributes = new Map<string, string>();
  readonly children: (FakeElement | string)[] = [];
  oninput?: (event: object) => void;
  onsubmit?: (event: object) => void;

  setAttribute(name: string, value: string): void {
    this.attributes.set(name, value);
  }

  append(child: FakeElement | string): void {
    this.children.push(child);
  }
}

interface View {
  load(page: object): Promise<void>;
  draw(page: object): unknown;
}

const TYPED = "gc";
const ANSWERS: Readonly<Record<string, object>> = {
  config: { pd: { gc: "kept", log: "dropped" }, stores: [] },
  keys: { pairs: [] },
  regions: { regions: [], total: 0 },
};

const location = { hash: "" };
Object.assign(globalThis, {
  location,
  document: { createElement: () => new FakeElement() },
  Node: FakeElement,
  FormData: class {
    get(name: string): string {
      return name === "by-find" || name === "by-start" ? TYPED : "";
    }
  },
});

function partsOf(child: unknown): unknown[] {
  if (Array.isArray(child)) return child.flatMap(partsOf);
  return child instanceof FakeElement ? [child, ...partsOf(child.children)] : [child];
}

/** Opens an address; returns what its view asks the server, and what it draws. */
async function open(address: string) {
  location.hash = address;
  const [name = "", query] = address.slice(2).split("?");
  // Not a literal: the views compile with the types of browsers, which tests do not have.
  const module: Record<string, View> = await import(`../../../../src/pd/dashboard/web/views/${name}.js`);
  const view = module[name.toUpperCase()] as View;
  const asked: Record<string, unknown> = {};
  const get = async (what: string, given: object = {}): Promise<object | undefined> => {
    Object.assign(asked, given);
    return ANSWERS[what];
  };
  const replaceAddress = (hash: string) => Object.assign(location, { hash });
  const page = { query: new URLSearchParams(query), get, replaceAddress, draw: () => {}, reloadIn: () => {} };
  await view.load(page);
  const parts = partsOf(view.draw(page));
  const elements = parts.filter((part) => part instanceof FakeElement);
  const all = (attribute: string) => elements.map(({ attributes }) => attributes.get(attribute));
  return { all, asked, elements, parts };
}

for (const [from, to] of [
  ["#/regions?order=size", "#/regions?order=size&find=gc"],
  ["#/keys?kind=txn", "#/keys?kind=txn&start=gc"],
  ["#/settings?of=pd", "#/settings?of=pd&find=gc"],
] as const) {
  test(`what is typed at ${from} goes into the address, beside the choice`, async () => {
    const event = { currentTarget: { value: TYPED }, preventDefault: () => {} };
    for (const { oninput, onsubmit } of (await open(from)).elements) (oninput ?? onsubmit)?.(event);
    assert.is(location.hash, to);
  });
}

test("the server is asked for what the address names, and links keep the filter", async () => {
  const regions = await open("#/regions?find=k1&store=2");
  assert.equal(regions.asked, { find: "k1", store: "2", count: 50 });
  assert.ok(regions.all("value").includes("k1"));
  assert.ok(regions.all("href").includes("#/regions?find=k1&store=2&order=size"));
  const keys = await open("#/keys?kind=txn&keyspace=shop&start=a&at=62&prefix=a&contains=0xff");
  const filters = { prefix: "61", contains: "30786666" };
  assert.equal(keys.asked, { kind: "txn", keyspace: "shop", start: "61", at: "62", before: undefined, ...filters });
});

test("settings are filtered by the address alone", async () => {
  const filtered = await open("#/settings?find=GC");
  assert.ok(filtered.parts.includes("kept") && !filtered.parts.includes("dropped"));
  assert.ok(filtered.all("value").includes("GC"));
  assert.ok(filtered.all("href").includes("#/settings?of=pd&find=GC"));
  assert.ok((await open("#/settings")).parts.includes("dropped"));
});

test.run();
