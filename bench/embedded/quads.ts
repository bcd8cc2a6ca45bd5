/** quadstore on `rutile/level`, or on classic-level, which does not sync its writes there. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { peer } from "./stores.js";

export interface QuadStore {
  /** Stores the quads with these numbers in one batch. */
  load(from: number, count: number): Promise<unknown>;
  isEmpty(): Promise<boolean>;
  clear(): Promise<void>;
  close(): Promise<void>;
}

type Backend = Pick<QuadStore, "close">;
type Terms = Record<"literal" | "namedNode" | "quad", (...parts: unknown[]) => object>;

interface Quadstore extends Pick<QuadStore, "clear" | "close"> {
  open(): Promise<void>;
  multiPut(quads: object[]): Promise<unknown>;
  get(pattern: object, options: object): Promise<{ items: object[] }>;
}

type Ours = { readonly build: string; readonly binding: string };

async function openBackend(dir: string, ours: Ours | undefined): Promise<Backend> {
  if (!ours) return new (peer<{ ClassicLevel: new (dir: string) => Backend }>("classic-level").ClassicLevel)(dir);
  const file = pathToFileURL(join(ours.build, "build/app/src/open/level.js")).href;
  const { RutileLevel } = (await import(file)) as typeof import("../../src/open/level.js");
  return new RutileLevel(dir, { client: { config: { "engine.binding": ours.binding } } });
}

export async function openQuads(dir: string, ours: Ours | undefined): Promise<QuadStore> {
  const { Quadstore } = peer<{ Quadstore: new (options: object) => Quadstore }>("quadstore");
  const terms = new (peer<{ DataFactory: new () => Terms }>("rdf-data-factory").DataFactory)();
  const backend = await openBackend(dir, ours);
  const store = new Quadstore({ backend, dataFactory: terms });
  await store.open();
  const node = (name: string) => terms.namedNode(`http://example.org/${name}`);
  const quad = (n: number) => terms.quad(node(`s${n >> 3}`), node(`p${n % 8}`), terms.literal(`value ${n}`));
  return {
    load: (from, count) => store.multiPut(Array.from({ length: count }, (_, i) => quad(from + i))),
    isEmpty: async () => (await store.get({}, { limit: 1 })).items.length === 0,
    clear: () => store.clear(),
    close: () => store.close().then(() => backend.close()),
  };
}
