// quadstore on rutile/level. Its counts are sizes in bytes, by which query engines order their joins.
import { deepEqual, ok } from "node:assert/strict";
import { Quadstore } from "quadstore";
import { DataFactory } from "rdf-data-factory";
import { RutileLevel } from "rutile/level";

const dataFactory = new DataFactory();
const node = (name) => dataFactory.namedNode(`urn:${name}`);
const quad = (_, i) => dataFactory.quad(node(i), node(i % 100 === 0 ? "rare" : "common"), node("o"));

async function opened() {
  const store = new Quadstore({ backend: new RutileLevel("./quads"), dataFactory });
  await store.open();
  return store;
}

const first = await opened();
await first.multiPut(Array.from({ length: 400 }, quad));
await first.del(quad(undefined, 200));
await first.close();
await first.db.close();

const store = await opened();
const { items } = await store.get({ predicate: node("rare") });
deepEqual(items.map(({ subject }) => subject.value).sort(), ["urn:0", "urn:100", "urn:300"]);
const counts = await Promise.all(["none", "rare", "common"].map((name) => store.countQuads(null, node(name))));
ok(counts[0] < counts[1] && counts[1] * 50 < counts[2], `${counts}`);
console.log(await store.countQuads());
await store.close();
await store.db.close();
