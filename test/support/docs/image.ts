/**
 * docs/deploy without Docker: carries out the instructions of the Dockerfile in a directory, as a user
 * without rights, and starts what the image and the compose files would start. Paths move into that
 * directory, and addresses to free ports of loopback.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, chownSync, copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, delimiter, join } from "node:path";
import * as assert from "uvu/assert";
import { textOf } from "../../tidy/sources.js";
import type { Ready } from "../process/rutile.js";
import { Subprocess } from "../process/subprocess.js";
import { tmpDir } from "../tmp.js";

const NOBODY = 65_534;
const IS_ROOT = process.getuid?.() === 0;
const USER = IS_ROOT ? { uid: NOBODY, gid: NOBODY } : {};

type Variables = Record<string, string>;

export interface Service {
  readonly command: readonly string[];
  readonly environment: Variables;
  readonly volume: string;
  /** The command of its health check. */
  readonly check: readonly string[];
}

export interface Container {
  readonly ready: Ready;
  /** As Image.exec, with the variables of the service, which `docker exec` passes on. */
  exec(command: readonly string[]): string;
  /** Sends SIGTERM, as `docker stop` does, and resolves with the exit code. */
  stop(): Promise<unknown>;
}

/** Returns the services of a compose file by name, in a shell that has `secret`. It reads only these files' YAML. */
export function composeServices(file: string, secret: string): Map<string, Service> {
  const [head = "", services = ""] = textOf(`docs/deploy/${file}`)
    .replace(/\$\{RUTILE_SECRET:\?.*\}/, secret)
    .split(/^(?:services|volumes):$/m);
  const merged = (block: string): string => {
    const anchors = [...block.matchAll(/<<: \*(\w+)/g)].map(([, anchor]) => `&${anchor}\n`);
    const shared = head.split("\n\n").filter((part) => anchors.some((anchor) => part.includes(anchor)));
    return [block, ...shared.map(merged)].join("\n");
  };
  const entries = services.split("\n\n").flatMap((own): [string, Service][] => {
    const name = /^ {2}([\w-]+):$/m.exec(own)?.[1];
    if (name === undefined) return [];
    const block = merged(own);
    const list = (key: string): string[] => JSON.parse(new RegExp(`${key}: (.*)`).exec(block)?.[1] ?? "");
    const pairs = [...block.matchAll(/(RUTILE_\w+): (.*)/g)].map(([, key, value]) => [key, value]);
    const environment = Object.fromEntries(pairs);
    const volume = list("volumes")[0]?.replace(":/var/lib/rutile", "") ?? "";
    const check = list("test").slice(1);
    return [[name, { command: list("command"), environment, volume, check }]];
  });
  return new Map(entries);
}

export class Image {
  private readonly root = tmpDir("image");
  private readonly variables: Variables = {};
  private readonly lists: Record<string, string[]> = {};
  private workdir = this.root;
  private volume = "";
  private starts = 0;

  /** Builds it; `tarball` is the package in the context. */
  constructor(tarball: string) {
    chmodSync(this.root, 0o755);
    this.addBaseImage();
    const text = textOf("docs/deploy/Dockerfile")
      .replace(/^#.*\n/gm, "")
      .replaceAll("\\\n", "");
    const [asRoot = "", asUser = ""] = text.split(/^USER [1-9].*$/m);
    assert.match(asRoot, /apt-get install .* etcd-server /, "this machine's etcd stands for it");
    const made = /install -d -o node -g node (.*)/.exec(asRoot)?.[1] ?? "";
    for (const directory of made.split(" ")) this.ownDirectory(directory);
    for (const [, instruction, rest] of asUser.matchAll(/^(\w+) (.*)$/gm)) {
      this.carryOut(instruction as string, rest as string, tarball);
    }
    assert.ok(this.lists.ENTRYPOINT, "the image ends with a user who is not root");
  }

  /** Provides Node, and what npm needs to reach this machine's registry, where any user can read them. */
  private addBaseImage(): void {
    const bin = this.ownDirectory("/bin");
    copyFileSync(process.execPath, join(bin, "node"));
    this.variables.PATH = `${bin}${delimiter}${process.env.PATH}`;
    this.variables.HOME = this.ownDirectory("/home/node");
    const registry = execFileSync("npm", ["config", "get", "registry"], { encoding: "utf8" });
    this.variables.npm_config_registry = registry.trim();
    const authorities = process.env.NODE_EXTRA_CA_CERTS;
    if (authorities === undefined) return;
    this.variables.NODE_EXTRA_CA_CERTS = join(this.root, "authorities.pem");
    writeFileSync(this.variables.NODE_EXTRA_CA_CERTS, readFileSync(authorities));
  }

  private ownDirectory(path: string): string {
    const inside = join(this.root, path);
    mkdirSync(inside, { recursive: true });
    if (IS_ROOT) chownSync(inside, NOBODY, NOBODY);
    return inside;
  }

  private carryOut(instruction: string, rest: string, tarball: string): void {
    if (instruction === "WORKDIR") this.workdir = join(this.root, rest);
    else if (instruction === "VOLUME") this.volume = rest;
    else if (instruction === "RUN") assert.is(this.exec(["sh", "-c", rest]), "");
    else if (instruction === "COPY") {
      const [, pattern = ""] = / (\S+) \.\/$/.exec(rest) ?? [];
      assert.match(basename(tarball), new RegExp(`^${pattern.replace("*", ".*")}$`));
      copyFileSync(tarball, join(this.workdir, basename(tarball)));
    } else if (instruction === "ENV") {
      for (const [, name = "", value = ""] of rest.matchAll(/(\w+)=(\S+)/g)) {
        const moved = value.startsWith("/") ? this.root + value : value;
        this.variables[name] = moved.replace("$PATH", this.variables.PATH as string);
      }
    } else if (instruction === "ENTRYPOINT" || instruction === "CMD") {
      this.lists[instruction] = JSON.parse(rest);
    } else assert.is(instruction, "EXPOSE", "an instruction that this test cannot carry out");
  }

  /** Runs a command as the image's user. Returns "" if it succeeds, else what it said. */
  private exec([program = "", ...args]: readonly string[], environment: Variables = {}): string {
    const options = {
      cwd: this.workdir,
      env: { ...this.variables, ...environment },
      encoding: "utf8",
      ...USER,
    } as const;
    const { error, status, stderr } = spawnSync(program, args, options);
    return status === 0 ? "" : `${program} ended with ${status}: ${error ?? stderr}`;
  }

  /** Starts a container. `pd` is the address that "pd:2379" stands for. */
  async run(name: string, service: Partial<Service>, pd = ""): Promise<Container> {
    const volume = this.ownDirectory(`/volumes/${service.volume ?? name}`);
    const env = { ...this.variables, ...service.environment };
    for (const [key, value] of Object.entries(env).filter(([key]) => key.startsWith("RUTILE_"))) {
      const local = value.replace(/[\w.-]+:\d+$/, "127.0.0.1:0").replace(this.root + this.volume, volume);
      env[key] = key === "RUTILE_PD_ENDPOINTS" ? value.replace("pd:2379", pd) : local;
    }
    const readyFile = join(this.ownDirectory(`/run/${this.starts++}`), "ready.json");
    const line = [
      ...(this.lists.ENTRYPOINT ?? []),
      ...(service.command ?? this.lists.CMD ?? []).map((word) => word.replace(this.volume, volume)),
      ...["--ready-file", readyFile, "--stop-with-stdin"],
    ];
    const container = new Subprocess(line, { cwd: volume, env, ...USER });
    await container.until(`${name} is ready`, () => existsSync(readyFile));
    assert.not.match(container.stderr, "rutile: warning");
    const ready: Ready = JSON.parse(readFileSync(readyFile, "utf8"));
    assert.is(ready.data_dir, volume, "the data is in the volume");
    const stop = async (): Promise<unknown> => (await container.stop()).code;
    return { ready, stop, exec: (command) => this.exec(command, service.environment) };
  }
}
