/** SeaweedFS as an S3 service on loopback, with one bucket and one pair of keys. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import { freePorts } from "../free_ports.js";
import { hasProgram, requires } from "../requires.js";
import { tmpDir } from "../tmp.js";
import "./s3_environment.js";
import { Subprocess } from "../process/subprocess.js";

export const BUCKET = "backups";
/** The secret has the characters that URLs and signatures treat specially. */
export const KEYS = { accessKey: "rutile-test", secretAccessKey: "s3cr3t+with/signs" };

export interface Seaweed {
  readonly endpoint: string;
  /** Returns the URL of a prefix as BR and `rutile ctl` take it. */
  url(prefix: string): string;
  /** Sends a signed request for a path of the bucket. */
  fetch(path: string, init?: RequestInit): Promise<Response>;
  stop(): Promise<void>;
}

export function seaweedPresent(): boolean {
  return requires("SeaweedFS (weed)", () => hasProgram("weed"));
}

/** SeaweedFS cannot take port 0, and another test may take one of its eight ports before it listens. */
export async function startSeaweed(triesLeft = 3): Promise<Seaweed> {
  try {
    return await startOnFreePorts();
  } catch (error) {
    if (triesLeft > 1 && String(error).includes("address already in use")) return startSeaweed(triesLeft - 1);
    throw error;
  }
}

async function startOnFreePorts(): Promise<Seaweed> {
  const dir = tmpDir("seaweed");
  const credentials = [{ accessKey: KEYS.accessKey, secretKey: KEYS.secretAccessKey }];
  const identity = { name: "test", credentials, actions: ["Admin", "Read", "Write", "List"] };
  writeFileSync(join(dir, "s3.json"), JSON.stringify({ identities: [identity] }));
  const listeners = ["s3", "master", "volume", "filer"].flatMap((name) => [`${name}.port`, `${name}.port.grpc`]);
  const ports = await freePorts(listeners.length);
  const args = [
    ...["server", "-s3", `-dir=${dir}`, `-s3.config=${join(dir, "s3.json")}`],
    ...["-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3.ip.bind=127.0.0.1", "-master.telemetry=false"],
    ...["-s3.port.iceberg=0", "-master.peers=none", "-master.volumeSizeLimitMB=256"],
    ...["-volume.max=32", "-volume.minFreeSpace=0"],
    ...["s3", "filer"].map((name) => `-${name}.localSocket=${join(dir, `${name}.sock`)}`),
    ...listeners.map((name, i) => `-${name}=${ports[i]}`),
  ];
  const weed = new Subprocess(["weed", ...args], { cwd: dir });
  const endpoint = `http://127.0.0.1:${ports[0]}`;
  const { accessKey: accessKeyId, secretAccessKey } = KEYS;
  const client = new AwsClient({ accessKeyId, secretAccessKey, service: "s3", retries: 0 });
  const send: Seaweed["fetch"] = (path, init) => client.fetch(`${endpoint}/${BUCKET}${path}`, init);
  await weed.until("SeaweedFS stores an object", async () => {
    await send("", { method: "PUT" }).catch(() => undefined);
    const body = "x".repeat(100_000);
    return (await send("/probe", { method: "PUT", body }).catch(() => undefined))?.ok;
  });
  const query = new URLSearchParams({
    endpoint,
    "access-key": accessKeyId,
    "secret-access-key": secretAccessKey,
  });
  return {
    endpoint,
    url: (prefix) => `s3://${BUCKET}/${prefix}?${query}`,
    fetch: send,
    stop: async () => void (await weed.kill()),
  };
}
