/**
 * Two Node peers that both write never wait for each other. They talk through a Unix socket, whose
 * buffers are far smaller than the windows; those of TCP on loopback grow, and hide the fault.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { type ChannelOptions, Client } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../../src/base/index.js";
import { openChannel, openUploadChannel } from "../../../../src/pd_client/index.js";
import { type ClientTls, channelCredentials } from "../../../../src/rpc/tls/index.js";
import { clientTls, TestAuthority } from "../../../support/certificates.js";
import { bytesService, exchange } from "../../../support/net/bytes_service.js";
import { tmpDir } from "../../../support/tmp.js";

const FILES = new TestAuthority().issue("member");
const TLS = clientTls(FILES, "localhost");
const SERVER_TLS = {
  cert: readFileSync(FILES.cert),
  key: readFileSync(FILES.key),
  ALPNProtocols: ["h2"],
};

const plain = (options: ChannelOptions) => (address: string, tls?: ClientTls) =>
  new Client(address, channelCredentials(address, tls), options);

const CLIENTS = {
  "our channel": openChannel,
  "our channel for uploads": openUploadChannel,
  "grpc-js with large windows": plain({ "grpc-node.flow_control_window": 16 * MIB }),
};

for (const [name, open] of Object.entries(CLIENTS)) {
  for (const [how, tls] of Object.entries({ "without TLS": undefined, "with TLS": TLS })) {
    test(`large requests cross large answers: ${name}, ${how}`, async () => {
      const path = join(tmpDir("socket"), "s");
      const { inject, shutdown } = bytesService();
      const server = tls === undefined ? createServer(inject) : createTlsServer(SERVER_TLS, inject);
      let connections = 0;
      server.on("connection", () => connections++);
      await once(server.listen(path), "listening");
      const client = open(`unix:${path}`, tls);
      const repeat = async (up: number, down: number): Promise<void> => {
        for (let i = 0; i < 4; i++) await exchange(client, up, down);
      };
      try {
        await Promise.all([1, 2, 3].flatMap((n) => [repeat(n * MIB, 0), repeat(0, n * MIB)]));
        assert.is(connections, 1);
      } finally {
        client.close();
        server.close();
        await shutdown(0);
      }
    });
  }
}

test.run();
