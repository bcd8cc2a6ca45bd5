/** The block that a start prints at its end: where everything is and how to try it. */
import { VERSION } from "../base/index.js";
import { ownCommand, shellWord } from "../base/os/index.js";
import type { ReadyInfo, UpInfo } from "../node/index.js";

const RUTILE = ownCommand();

/** Returns the URL of what a member serves over HTTP. */
function urlOf({ tls }: ReadyInfo, address: string, path: string): string {
  return `${tls === undefined ? "http" : "https"}://${address}${path}`;
}

/** Returns how `ctl` reaches PD. */
function ctl({ pd, tls }: ReadyInfo): string {
  const line = `${RUTILE} ctl --pd-endpoints ${pd}`;
  if (tls?.secretFile !== undefined) return `${line} --secret-file ${shellWord(tls.secretFile)}`;
  // It takes a secret from the same variable as the server.
  if (tls?.cert === undefined) return line;
  return `${line} --cacert ${tls.ca} --cert ${tls.cert} --key ${tls.key}`;
}

/** A browser has no certificate, so with TLS `ctl` serves the dashboard. */
function dashboard(info: ReadyInfo): string {
  return info.tls === undefined ? `http://${info.pd}/` : `${ctl(info)} dashboard`;
}

/** Returns a command that writes a pair which open() reads, where the stores have transactions. */
function tryIt(info: ReadyInfo): string {
  return `${ctl(info)} put hello world`;
}

/** Returns how a program connects, if it needs a file of secrets. */
function programRows({ pd, tls }: ReadyInfo): (readonly [string, string])[] {
  if (tls?.secretFile === undefined) return [];
  return [["program", `open("rutile://${pd}", { tls: { secretFile: ${JSON.stringify(tls.secretFile)} } })`]];
}

const IN_MEMORY = "in memory, gone with the process";

/** Returns the block; `seconds` is the time from the start of the process to the first request. */
export function readyBlock(info: ReadyInfo, seconds: number): string {
  const rows: (readonly [string, string])[] = [];
  const pd = info.advertised_pd ?? info.pd;
  if (pd !== null) rows.push(["PD", pd], ["dashboard", dashboard({ ...info, pd })]);
  if (info.store !== null) rows.push(["store", info.store]);
  for (const { name, store } of info.extra_stores ?? []) rows.push([name, store]);
  if (info.status !== null) rows.push(["status", urlOf(info, info.status, "/status")]);
  if (info.engine !== "etcd") rows.push(["data", info.data_dir === "" ? IN_MEMORY : info.data_dir]);
  if (info.engine !== null) rows.push(["engine", info.engine]);
  if (info.hint !== undefined) rows.push(["hint", info.hint]);
  if (info.key_mode !== undefined) rows.push(["keys", info.key_mode]);
  if (info.warning !== undefined) rows.push(["WARNING", info.warning]);
  if (pd !== null) rows.push(...programRows({ ...info, pd }));
  if (pd !== null && info.store !== null) {
    rows.push(["try it", tryIt({ ...info, pd })]);
  } else if (pd !== null) {
    rows.push(["try it", `${RUTILE} store --pd-endpoints ${pd}`]);
  }
  return block(rows, seconds, info.not_ready);
}

/** Returns the block of `rutile up`. */
export function upBlock(info: UpInfo, seconds: number): string {
  const stores = info.stores.map(({ id, name, status, store }): readonly [string, string] => {
    const url = status === null ? "" : `${urlOf(info, status, "/status")}  `;
    return [name, `${store.padEnd(18)}${url}id ${id}`];
  });
  const pd = info.pd as string;
  const rows: (readonly [string, string])[] = [
    ["PD", info.pds?.map((member) => member.pd).join(",") ?? pd],
    ["dashboard", dashboard({ ...info, pd })],
    ...stores,
  ];
  rows.push(["data", info.data_dir === "" ? IN_MEMORY : info.data_dir]);
  if (info.engine !== null) rows.push(["engine", info.engine]);
  if (info.hint !== undefined) rows.push(["hint", info.hint]);
  if (info.test_api !== null) rows.push(["test api", `http://${info.test_api}/cluster`]);
  rows.push(...programRows(info), ["try it", tryIt(info)]);
  return block(rows, seconds, info.not_ready);
}

function block(rows: readonly (readonly [string, string])[], seconds: number, lack?: string): string {
  const width = Math.max(10, ...rows.map(([name]) => name.length + 1));
  const lines = rows.map(([name, value]) => `  ${name.padEnd(width)}${value}`);
  const state =
    lack === undefined ? `is ready after ${seconds.toFixed(2)} s` : `runs, but its cluster is incomplete: ${lack}`;
  return [`Rutile ${VERSION} ${state}`, ...lines].join("\n");
}
