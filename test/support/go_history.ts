/** Drives test/interop/go/history: client-go's clients, and porcupine's verdict on what they saw. */
import { type CheckResult, verdictOf } from "./interop.js";
import { boundaryAt, type KeyModeName } from "./key_modes.js";
import { Subprocess } from "./process/subprocess.js";

const RAW_KEYS = ["go-raw0", "go-raw1", "go-raw2", "go-raw3"];
const TXN_KEYS = ["go-txn0", "go-txn1", "go-txn2", "go-txn3"];

export class GoHistory {
  /** Answered operations of the workload that has the fewest. */
  acknowledged = 0;
  /** The fewest members of PD that one of the clients knows. */
  knownPds = 0;
  private readonly rawKeys: readonly string[];
  private readonly txnKeys: readonly string[];
  private clients: Subprocess | undefined;

  /** The keys must be missing at the start: `suffix` tells several runs on one cluster apart. */
  constructor(
    private readonly mode: KeyModeName,
    suffix = "",
  ) {
    this.rawKeys = RAW_KEYS.map((key) => key + suffix);
    this.txnKeys = mode === "V1TTL" ? [] : TXN_KEYS.map((key) => key + suffix);
  }

  /** The keys of the workloads as region boundaries, in order. */
  get boundaries(): Uint8Array[] {
    return [
      ...this.rawKeys.map((key) => boundaryAt(this.mode, "raw", key)),
      ...this.txnKeys.map((key) => boundaryAt(this.mode, "txn", key)),
    ];
  }

  /** `tls` has the paths for the flags cacert, cert and key. */
  start(program: string, pdEndpoints: readonly string[], seed: number, tls: object = {}): void {
    const { mode: api, rawKeys: raw, txnKeys: txn } = this;
    const flags = { pd: pdEndpoints, api, raw, txn, seed, ...tls };
    this.clients = new Subprocess([program, ...Object.entries(flags).map(([name, value]) => `-${name}=${value}`)]);
    this.clients.onLine = (line) => {
      if (line.startsWith("DONE ")) this.acknowledged = Number(line.slice("DONE ".length));
      if (line.startsWith("KNOWS ")) this.knownPds = Number(line.slice("KNOWS ".length));
    };
  }

  /** Stops the clients and checks their history. */
  finish(): Promise<CheckResult> {
    if (this.clients === undefined) throw new Error("the clients were not started");
    this.clients.child.stdin?.end();
    return verdictOf(this.clients);
  }

  close(): void {
    void this.clients?.kill();
  }
}
