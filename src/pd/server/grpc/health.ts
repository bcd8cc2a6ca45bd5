/** grpc.health.v1.Health: PD serves as long as it answers. */
import { type ServerWritableStream, status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import { grpc, type ServiceName } from "../../../format/pb/index.js";
import { statusError } from "./header.js";
import { type Handlers, type UnaryDeps, unaryService } from "./unary.js";

const SERVICES = new Set(["", "pdpb.PD", "keyspacepb.Keyspace", "etcdserverpb.Cluster"]);
const { NOT_SERVING, SERVICE_UNKNOWN, SERVING } = grpc.health.v1.HealthCheckResponse.ServingStatus;

type WatchCall = ServerWritableStream<grpc.health.v1.HealthCheckRequest, grpc.health.v1.IHealthCheckResponse>;

export class PdHealth {
  private readonly watchers = new Set<WatchCall>();

  service(deps: UnaryDeps): readonly [ServiceName, UntypedServiceImplementation] {
    const name = "grpc.health.v1.Health";
    return [name, { ...unaryService(name, this.handlers(), deps), Watch: this.watch.bind(this) }];
  }

  private handlers(): Handlers<"grpc.health.v1.Health"> {
    return {
      Check: ({ service }) => {
        if (!SERVICES.has(service)) throw statusError(status.NOT_FOUND, "unknown service");
        return { status: SERVING };
      },
    };
  }

  /** Sends the status, and that it ends when PD stops. */
  private watch(call: WatchCall): void {
    call.write({ status: SERVICES.has(call.request.service) ? SERVING : SERVICE_UNKNOWN });
    this.watchers.add(call);
    call.on("cancelled", () => this.watchers.delete(call));
  }

  /** Tells the watchers that PD stops. */
  drain(): void {
    for (const watcher of this.watchers) {
      watcher.write({ status: NOT_SERVING });
      watcher.end();
    }
    this.watchers.clear();
  }
}
