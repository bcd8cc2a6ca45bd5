/** A program that makes every call of production's raw client. */
import { utf8, utf8Decode } from "../../../src/base/index.js";
import type { ClientError } from "../../../src/client/errors.js";
import type { kvrpcpb } from "../../../src/format/pb/index.js";
import { askReplica } from "../txn/ports.js";
import { SimRawClient, watchingWrites } from "./client.js";
import { CallsWorker, configOf, type Effect, GET, isFault, seen, type Weighted, type WorkerDeps } from "./worker.js";

export class RawWorker extends CallsWorker {
  protected readonly kind = "raw";
  constructor(deps: WorkerDeps) {
    const { host, model, number, ports } = deps;
    const rpc = watchingWrites(ports, model.registers.all, () => {
      const sentUs = host.localUs;
      return ({ key, value }) => model.history.call(number, key, model.writeOf(value), sentUs);
    });
    super(deps, new SimRawClient({ ...ports, rpc }, configOf(deps)));
  }

  protected override ownSteps(): Weighted[] {
    return [[2, () => this.replicaGet()]];
  }

  protected override effectOf(error: ClientError): Effect | undefined {
    return isFault(error) ? "unknown" : undefined;
  }

  /** Reads from any replica, as other clients than production's do. */
  private replicaGet(): Promise<boolean> {
    const { options, ports, prng } = this.deps;
    const key = this.someKey();
    return this.record([[key, GET]], async () => {
      const read = { command: "RawGet", key: utf8(key), context: { replicaRead: true } } as const;
      const answer = await askReplica<kvrpcpb.RawGetResponse>(ports, prng, options, read);
      return answer === undefined ? [] : [seen(answer.notFound ? undefined : utf8Decode(answer.value))];
    });
  }
}
