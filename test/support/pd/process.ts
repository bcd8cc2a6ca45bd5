/** A PD in a process of its own, for tests that kill it. */
import { fileURLToPath } from "node:url";
import { Subprocess } from "../process/subprocess.js";
import { PdTestClient } from "./embedded.js";

const CHILD = fileURLToPath(new URL("./child.js", import.meta.url));

export interface PdProcess {
  readonly process: Subprocess;
  readonly client: PdTestClient;
  readonly clusterId: bigint;
}

/** Starts a PD on `dataDir`, its clock off by so much, and waits until it serves. child.ts explains `gcMode`. */
export async function spawnPd(dataDir: string, clockOffsetMs: number, gcMode?: "hang" | "run"): Promise<PdProcess> {
  const pd = new Subprocess([process.execPath, CHILD, dataDir, String(clockOffsetMs), gcMode ?? ""], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const [, address = "", id = ""] = await pd.until("PD serves", () => /^READY (\S+) (\d+)\n/m.exec(pd.stdout));
  return { process: pd, client: new PdTestClient(address, BigInt(id)), clusterId: BigInt(id) };
}
