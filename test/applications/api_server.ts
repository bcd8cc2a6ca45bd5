/** A kube-apiserver on loopback, and calls to the resources of its namespace "default". */
import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { TestAuthority } from "../support/certificates.js";
import { Subprocess } from "../support/process/subprocess.js";
import { folderOf } from "./installed.js";

/** The server reads the first through its watch cache, and the second straight from etcd. */
export const RESOURCES = ["configmaps", "secrets"] as const;

/** The server logs each check that fails. */
const POLL_MS = 200;

export class ApiServer {
  private readonly token = randomUUID();
  private readonly agent: Agent;
  private readonly server: Subprocess;

  constructor(
    private readonly port: number,
    etcd: readonly string[],
  ) {
    const authority = new TestAuthority();
    const { ca, cert, key } = authority.issue("server");
    const tokens = join(authority.dir, "tokens.csv");
    writeFileSync(tokens, `${this.token},tester,1,system:masters\n`);
    this.agent = new Agent({ ca: readFileSync(ca), keepAlive: true });
    const flags = [
      `--etcd-servers=${etcd.map((address) => `http://${address}`).join()}`,
      "--watch-cache-sizes=secrets#0",
      "--bind-address=127.0.0.1",
      `--secure-port=${port}`,
      // It advertises loopback only if it need not publish itself as an endpoint.
      "--advertise-address=127.0.0.1",
      "--endpoint-reconciler-type=none",
      `--tls-cert-file=${cert}`,
      `--tls-private-key-file=${key}`,
      `--token-auth-file=${tokens}`,
      `--service-account-issuer=https://127.0.0.1:${port}`,
      `--service-account-key-file=${cert}`,
      `--service-account-signing-key-file=${key}`,
    ];
    const program = join(folderOf("kubernetes"), "bin/kube-apiserver");
    this.server = new Subprocess([program, ...flags]);
  }

  /** Waits until the server's own checks pass, which include one of etcd. */
  async ready(): Promise<void> {
    await this.server.until("kube-apiserver is ready", async () => {
      await pause(POLL_MS);
      const response = await this.open("GET", "/readyz").catch(() => undefined);
      return response?.resume().statusCode === 200;
    });
  }

  /** Resolves with the head of the answer. A relative path begins at the namespace. A text is YAML. */
  open(method: string, path: string, body?: object | string): Promise<IncomingMessage> {
    const url = new URL(path, `https://127.0.0.1:${this.port}/api/v1/namespaces/default/`);
    const isYaml = typeof body === "string";
    const type = isYaml ? "application/yaml" : "application/json";
    const headers = { authorization: `Bearer ${this.token}`, "content-type": type };
    return new Promise((resolve, reject) => {
      request(url, { method, headers, agent: this.agent }, resolve)
        .on("error", reject)
        .end(isYaml ? body : JSON.stringify(body));
    });
  }

  /** Returns the answer, or undefined if it is no success. */
  async call<T>(method: string, path: string, body?: object | string): Promise<T | undefined> {
    const response = await this.open(method, path, body);
    const answer = (await json(response)) as T;
    return Number(response.statusCode) < 300 ? answer : undefined;
  }

  async kill(): Promise<void> {
    await this.server.kill();
    this.agent.destroy();
  }
}
