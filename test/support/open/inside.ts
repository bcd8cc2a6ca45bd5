/** The client of open() over a link that a test has made. */
import type { Client } from "../../../src/client/index.js";
import type { ApiVersionName } from "../../../src/client/options/client.js";
import type { OwnStore } from "../../../src/client/setup/build.js";
import { connectClient } from "../../../src/client/setup/open.js";
import { LINK_ENDPOINTS, type Link } from "../../../src/rpc/link/index.js";

export function connectInside(
  link: Link,
  apiVersion: ApiVersionName,
  store: OwnStore & { readonly stampsWrites: boolean },
): Promise<Client> {
  const { stampsWrites } = store;
  return connectClient({ pdEndpoints: LINK_ENDPOINTS, apiVersion }, { kind: "txn", link, stampsWrites, store });
}
