/** For hosts with `--stores`: their child processes, as Linux lists them, and a Region on each store. */
import { readFileSync } from "node:fs";
import { rethrowAssertion } from "../../../src/base/index.js";
import { askPdAt } from "../../../src/pd_client/index.js";
import { Certificates, type ClientTls } from "../../../src/rpc/tls/index.js";
import { eventually } from "../eventually.js";
import { runRutile } from "./rutile.js";

/** Returns "" once the process is gone. A zombie has neither a command line nor variables. */
export function procText(pid: number | undefined, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch (error) {
    rethrowAssertion(error);
    return "";
  }
}

/** Returns the id of the process that `rutile start` runs for the store with this name. */
export function storePidOf(parent: number | undefined, name: string): number | undefined {
  const children = procText(parent, `task/${parent}/children`).split(" ").filter(Boolean).map(Number);
  return children.find((pid) => procText(pid, "cmdline").includes(`${name}.ready.json`));
}

export function tlsOf(secretFile: string): ClientTls {
  return { certificates: new Certificates({ secretFile }, { ca: "ca", cert: "cert", key: "key" }), serverName: "" };
}

interface Listed {
  readonly stores: readonly { readonly store: { readonly id: number } }[];
  readonly regions: readonly { readonly id: number; readonly peers: readonly { readonly store_id: number }[] }[];
}

/** Splits the only Region at `keys`, and gives each store the only replica of one part. */
export async function spreadOverStores(pd: string, secretFile: string, keys: readonly string[]): Promise<void> {
  const ctl = (...words: string[]) => runRutile(["ctl", "--pd", pd, "--secret-file", secretFile, ...words]);
  const tls = tlsOf(secretFile);
  const listed = async <Name extends keyof Listed>(name: Name): Promise<Listed[Name]> => {
    const answer = await askPdAt(pd, tls, name);
    if (answer.ok) return (answer.value as Listed)[name];
    throw new Error(answer.error.reason);
  };
  const stores = await listed("stores");
  await ctl("scheduler", "pause", "all", "600");
  await eventually("a Region on each store", async () => {
    const regions = await listed("regions");
    if (regions.length === 1) await ctl("operator", "add", "--txn", "split-region", `${regions[0]?.id}`, ...keys);
    const astray = regions.flatMap(({ id, peers }, at) => {
      const to = stores[at]?.store.id;
      return `${peers.map(({ store_id }) => store_id)}` === `${to}` ? [] : [[id, peers[0]?.store_id, to].map(String)];
    });
    for (const words of astray) await ctl("operator", "add", "transfer-peer", ...words);
    return regions.length === stores.length && astray.length === 0;
  });
}
