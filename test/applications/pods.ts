/** Plays the kubelet for the StatefulSet in ./set.json. ./hosts must be mounted as /etc/hosts. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import * as assert from "uvu/assert";
import { eventually } from "../support/eventually.js";
import { Application } from "../support/hosts/application.js";
import { Machines, passesProbe, randomNetwork } from "../support/hosts/machines.js";
import { Rutile } from "../support/process/rutile.js";

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: number; readonly scheme: string };
}

interface Container {
  readonly args: string[];
  readonly env: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly secretKeyRef?: object };
  }[];
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
}

const { metadata, spec } = JSON.parse(readFileSync("set.json", "utf8"));
const container: Container = spec.template.spec.containers[0];
const network = randomNetwork();
let addresses = 0;
const machines = new Machines();
const secret = await machines.shareSecret();
// As `kubectl exec` does.
machines.env = { RUTILE_SECRET: secret };

class Pod {
  ip = "";
  process: Rutile | undefined;

  constructor(readonly name: string) {}

  get host(): string {
    return `${this.name}.${spec.serviceName}`;
  }

  /** Resolves once it is ready. */
  async start(): Promise<void> {
    this.ip = network + ++addresses;
    const names = pods.flatMap(({ host, ip }) => (ip === "" ? [] : [`${ip} ${host}\n`]));
    writeFileSync("hosts", `127.0.0.1 localhost\n${names.join("")}`);
    const fields: Record<string, string> = { POD_NAME: this.name, POD_IP: this.ip };
    const variables = container.env.map(({ name, value = `$(${name})`, valueFrom }) => [
      name,
      valueFrom?.secretKeyRef ? secret : value.replace(/\$\((\w+)\)/g, (_, field) => fields[field] as string),
    ]);
    mkdirSync(this.name, { recursive: true });
    for (const { command } of spec.template.spec.initContainers)
      execFileSync(command[0], command.slice(1), { cwd: this.name });
    const env = { ...Object.fromEntries(variables), RUTILE_DATA_DIR: resolve(this.name) };
    this.process = new Rutile(container.args, { env });
    await this.passes(container.livenessProbe);
    await this.passes(container.readinessProbe);
  }

  private async passes({ httpGet: { path, port, scheme } }: Probe): Promise<void> {
    await eventually(`${path} of ${this.name}`, () => {
      assert.is(this.process?.child.exitCode, null, this.process?.stderr);
      return passesProbe(`${scheme}://${this.ip}:${port}${path}`);
    });
  }
}

const pods: Pod[] = Array.from({ length: spec.replicas }, (_, at) => new Pod(`${metadata.name}-${at}`));
const list = pods.map(({ host }) => host).join();
const startMs = Date.now();

async function isWhole(after: string, application?: Application): Promise<void> {
  await machines.tolerant(`rutile ctl --pd ${list} status`);
  await application?.goesOn();
  console.log(`${Math.round((Date.now() - startMs) / 1000)} s: ${after}`);
}

try {
  await Promise.all(pods.map((pod) => pod.start()));
  await isWhole("the first start");
  const application = await Application.start(`rutile://${secret}@${list}`);
  for (const pod of pods.toReversed()) {
    await pod.process?.stop();
    await pod.start();
    await isWhole(`a restart of ${pod.name}`, application);
  }
  await Promise.all(pods.map(({ process }) => process?.kill()));
  await Promise.all(pods.map((pod) => pod.start()));
  await isWhole("a restart of all", application);

  const [first] = pods as [Pod];
  await first.process?.kill();
  rmSync(first.name, { recursive: true });
  await Promise.all([first.start(), machines.must(`rutile ctl --pd ${list} host remove ${first.host}`)]);
  await isWhole("a lost volume", application);

  const last = pods.at(-1) as Pod;
  await machines.must(`rutile ctl --pd ${list} host remove ${last.name}`);
  await last.process?.exited;
  await last.start();
  await isWhole("scaling down and up", application);
  assert.is(readdirSync(resolve(last.name, "removed")).length, 1);
  await application.finish().finally(() => application.close());
} catch (error) {
  for (const { name, process } of pods) console.error(name, process?.stderr.slice(-3000));
  throw error;
} finally {
  await Promise.all(pods.map(({ process }) => process?.kill()));
}
