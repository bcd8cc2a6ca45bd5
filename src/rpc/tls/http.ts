/** HTTP requests to members of a cluster, with its certificates where it has them; fetch takes none. */
import { type ClientRequest, type RequestOptions, request as requestPlain } from "node:http";
import { request as requestSecure } from "node:https";
import type { TLSSocket } from "node:tls";
import { type ClientTls, identityOptions } from "./connect.js";
import { explainClientError } from "./explain.js";
import { dialAddress } from "./own_addresses.js";
import { isPortless, portlessStream } from "./portless.js";

export interface HttpAnswer {
  readonly status: number;
  readonly ok: boolean;
  readonly text: string;
}

export interface HttpRequest {
  readonly method?: string;
  /** Sent as JSON. */
  readonly body?: object | undefined;
  /** Ends the request. */
  readonly signal?: AbortSignal;
  /** A longer answer is refused. */
  readonly bytesMax?: number;
  /** With TLS: learns when the first certificate of the server's chain ends; 0 if one has ended. */
  readonly onCertificateEnd?: (endMs: number) => void;
}

/** Begins a request to host:port on a connection of its own; the caller writes the body. */
export function openHttp(
  address: string,
  path: string,
  given: RequestOptions,
  tls: ClientTls | undefined,
): ClientRequest {
  if (isPortless(address)) {
    const createConnection = () => portlessStream(address);
    return requestPlain(`http://localhost${path}`, { ...given, createConnection });
  }
  const options = { ...given, agent: false };
  const dialed = dialAddress(address);
  if (tls === undefined) return requestPlain(`http://${dialed}${path}`, options);
  return requestSecure(`https://${dialed}${path}`, {
    ...options,
    ...identityOptions(address, tls),
  });
}

function watchCertificate(request: ClientRequest, onEnd: (endMs: number) => void): void {
  request.on("error", ({ code }: NodeJS.ErrnoException) => code === "CERT_HAS_EXPIRED" && onEnd(0));
  request.on("socket", (socket) =>
    socket.once("secureConnect", () => {
      // A root is its own issuer.
      const chain = new Set([(socket as TLSSocket).getPeerCertificate(true)]);
      for (const { issuerCertificate } of chain) if (issuerCertificate) chain.add(issuerCertificate);
      onEnd(Math.min(...[...chain].map(({ valid_to }) => Date.parse(valid_to))));
    }),
  );
}

/** Asks host:port for `path`. `tls` decides whether by https. Rejects with a text that says why. */
export function askHttp(
  address: string,
  path: string,
  { body, bytesMax = Number.POSITIVE_INFINITY, method = "GET", onCertificateEnd, signal }: HttpRequest,
  tls: ClientTls | undefined,
): Promise<HttpAnswer> {
  const text = body === undefined ? undefined : JSON.stringify(body);
  const headers = {
    ...(text !== undefined && { "content-type": "application/json" }),
    ...(tls?.token !== undefined && { authorization: `Bearer ${tls.token}` }),
  };
  return new Promise((resolve, reject) => {
    const request = openHttp(address, path, { method, headers, ...(signal && { signal }) }, tls);
    if (tls !== undefined && onCertificateEnd !== undefined) watchCertificate(request, onCertificateEnd);
    request.on("error", (error) => {
      if (tls !== undefined) error.message = explainClientError(error, address, false, tls.certificates.hasSecret);
      reject(error);
    });
    request.on("response", (response) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on("data", (chunk: Buffer) => {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes > bytesMax) response.destroy(new Error("the answer is too long"));
      });
      response.on("error", reject);
      response.on("end", () => {
        const status = response.statusCode ?? 0;
        resolve({ status, ok: status < 300, text: Buffer.concat(chunks).toString() });
      });
    });
    request.end(text);
  });
}
