/** A user's project with the packed package in it, and the hosts that `install.sh` has installed. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, cpSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { type Test, test } from "uvu";
import * as assert from "uvu/assert";
import { CACHE } from "../support/cache.js";
import { blocksOf, fileNameOf } from "../support/docs/pages.js";
import { hasProgram, requires } from "../support/requires.js";
import { tmpDir } from "../support/tmp.js";
import { ROOT } from "../tidy/sources.js";

export const HOSTS = join(CACHE, "hosts");
export const MANUAL = "docs/guide/testing.md";

/** No host reports to its makers, asks for its updates or fetches a package. */
const OFFLINE = {
  CI: "1",
  DO_NOT_TRACK: "1",
  NEXT_TELEMETRY_DISABLED: "1",
  NEXT_IGNORE_INCORRECT_LOCKFILE: "1",
  npm_config_update_notifier: "false",
  npm_config_offline: "true",
};
/** Without what npm and the runner tell their children. */
const USERS_ENV = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(npm_|INIT_CWD|RUTILE_|NODE_OPTIONS)/.test(name)),
);

/** Returns `test`, or `test.skip` if the host or a program that it needs is missing. */
export function testWith(host: string, ...programs: string[]): Test["skip"] {
  const isThere = () => existsSync(join(HOSTS, host, "installed")) && programs.every(hasProgram);
  return requires(`test/hosts/install.sh ${host}`, isThere) ? (test as Test["skip"]) : test.skip;
}

/** How to start a program: the words before its arguments, and what it needs in its environment. */
export interface Host {
  readonly line: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

export const NODE: Host = { line: [process.execPath] };

export interface Started {
  /** Resolves with the exit code; null after a signal. */
  readonly ended: Promise<number | null>;
  isRunning(): boolean;
  /** Both streams, so far. */
  output(): string;
  stop(): Promise<unknown>;
}

function npm(cwd: string, ...args: string[]): string {
  const flags = ["--silent", "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier"];
  return execFileSync("npm", [...args, ...flags], { cwd, env: USERS_ENV, encoding: "utf8" }).trim();
}

export const tarball = lazy(() => {
  const folder = tmpDir("tarball");
  // The runner renews only the ES modules.
  npm(ROOT, "run", "build:commonjs");
  return join(folder, npm(ROOT, "pack", "--pack-destination", folder));
});

export class Project {
  readonly folder: string;

  /** Installs the package with npm's `flags`, outside of the checkout, whose packages it must not find. */
  constructor(flags: readonly string[] = [], parent = tmpDir("hosts")) {
    this.folder = join(parent, "project");
    cpSync(join(ROOT, "test/hosts/programs"), this.folder, { recursive: true });
    this.write("package.json", '{ "name": "stranger", "private": true }');
    for (const block of blocksOf(MANUAL, "js")) {
      const name = fileNameOf(block);
      if (name !== undefined) this.write(name, block.text);
    }
    npm(this.folder, "install", "--prefer-offline", "--no-package-lock", ...flags, tarball());
  }

  /** Adds the packages of test/hosts, one folder up. */
  withTools(): this {
    // Next.js follows no symbolic link out of its project. Hard links need one file system.
    const places = [`${HOSTS}/npm/.`, dirname(this.folder)];
    if (spawnSync("cp", ["-al", ...places]).status !== 0) execFileSync("cp", ["-a", ...places]);
    return this;
  }

  /** Installs the package anew with Plug'n'Play, and returns the host `yarn node`. */
  async withYarn(): Promise<Host> {
    rmSync(join(this.folder, "node_modules"), { recursive: true });
    this.write("yarn.lock", "");
    const line = [process.execPath, join(HOSTS, "yarn/node_modules/.bin/yarn")];
    const registry = npm(ROOT, "config", "get", "registry");
    const env = {
      NODE_EXTRA_CA_CERTS: process.env.NODE_EXTRA_CA_CERTS,
      YARN_ENABLE_TELEMETRY: "0",
      YARN_GLOBAL_FOLDER: tmpDir("yarn"),
      YARN_NPM_REGISTRY_SERVER: registry,
    };
    await this.run({ line, env }, "install", "--no-immutable");
    return { line: [...line, "node"], env };
  }

  write(name: string, contents: string | Uint8Array): void {
    const path = join(this.folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, contents);
  }

  /** Returns a command of the packages of `withTools`. */
  tool(name: string): Host {
    return { line: [process.execPath, join(this.folder, "../node_modules/.bin", name)] };
  }

  start({ env, line }: Host, ...args: string[]): Started {
    const scratch = tmpDir("run");
    // Node under Wine cannot write to a pipe of Linux.
    const log = join(scratch, "output");
    const fd = openSync(log, "a");
    const [program = "", ...words] = [...line, ...args];
    const own = { TMPDIR: scratch, XDG_CACHE_HOME: scratch, XDG_CONFIG_HOME: scratch };
    const child = spawn(program, words, {
      cwd: this.folder,
      env: { ...USERS_ENV, ...OFFLINE, ...own, NODE_EXTRA_CA_CERTS: undefined, ...env },
      stdio: ["ignore", fd, fd],
    });
    closeSync(fd);
    const ended = once(child, "exit").then(() => child.exitCode);
    return {
      ended,
      isRunning: () => child.exitCode === null && child.signalCode === null,
      output: () => stripVTControlCharacters(readFileSync(log, "utf8")).trim(),
      stop: () => {
        child.kill();
        return ended;
      },
    };
  }

  /** Returns the output of a program that must succeed. */
  async run(host: Host, ...args: string[]): Promise<string> {
    const { ended, output } = this.start(host, ...args);
    assert.is(await ended, 0, output());
    return output();
  }

  /** Returns the output of a program that must fail. */
  async fail(host: Host, ...args: string[]): Promise<string> {
    const { ended, output } = this.start(host, ...args);
    assert.is.not(await ended, 0, output());
    return output();
  }

  /** Counts in a new directory in three processes, ended by close, kill and exit. None may print more. */
  async assertCycle(host: Host, directory: string, engine: RegExp, config = {}): Promise<void> {
    const args = ["count.mjs", directory, JSON.stringify(config)];
    const outputs = [
      await this.run(host, ...args),
      await this.fail(host, ...args, "kill"),
      await this.run(host, ...args, "exit"),
    ];
    outputs.forEach((output, i) => {
      assert.match(output, new RegExp(`^${i + 1} on ${engine.source}$`), output);
    });
  }

  /** Runs the engine's own test of damaged blocks, which only a corrected binary passes. */
  async assertNoticesDamage(host: Host, drive = ""): Promise<void> {
    await this.assertPasses(host, "integration/engine/unreadable_block", "rocksdb", drive);
  }

  /** Runs a test file of the checkout on a binding. */
  async assertPasses({ env, line }: Host, name: string, binding: string, drive = ""): Promise<void> {
    const file = join(drive, ROOT, `build/js/test/${name}_test.js`);
    const output = await this.run({ line, env: { ...env, RUTILE_ENGINE: binding } }, file);
    assert.match(output, /Passed: +[1-9]/);
  }
}

export const NPM_BINDING = /rocksdb 6\.17\.3 \(npm\)/;

/** Returns a function that makes its value at the first call, so that skipped tests install nothing. */
export function lazy<T>(make: () => T): () => T {
  let made: T | undefined;
  return () => (made ??= make());
}
