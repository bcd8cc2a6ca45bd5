/** An HTTP server on loopback in the place of S3, for answers that a real service does not give on request. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { S3Location } from "../../../src/engine/external_storage/index.js";
import "./s3_environment.js";

export interface S3Mock {
  readonly location: S3Location;
  /** The same place, as people write it. */
  readonly url: string;
  /** "METHOD path" of each request so far. */
  readonly requests: string[];
}

/** Runs `work` with a server that answers as `answer` says; a request that it does not answer stays open. */
export async function withS3Mock(
  answer: (response: ServerResponse, request: IncomingMessage, body: Buffer) => void,
  work: (mock: S3Mock) => Promise<void>,
): Promise<void> {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    // The SDK names the operation in a parameter that S3 ignores.
    request.url = request.url?.replace(/[?&]x-id=\w+$/, "");
    requests.push(`${request.method} ${request.url}`);
    const chunks: Buffer[] = [];
    request.on("data", (chunk: Buffer) => chunks.push(chunk));
    request.on("end", () => answer(response, request, Buffer.concat(chunks)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const location: S3Location = {
    kind: "s3",
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    ...{ region: "", bucket: "bucket", prefix: "some/prefix", forcePathStyle: true },
    ...{ accessKey: "ACCESS", secretAccessKey: "SECRET", sessionToken: "TOKEN" },
    ...{ storageClass: "", acl: "", sse: "", sseKmsKeyId: "" },
  };
  const url = `s3://bucket/some/prefix?endpoint=${location.endpoint}&access-key=ACCESS&secret-access-key=SECRET`;
  try {
    await work({ location, url, requests });
  } finally {
    server.close().closeAllConnections();
  }
}
