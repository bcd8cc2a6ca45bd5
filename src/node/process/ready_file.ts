/**
 * The file of --ready-file: the chosen addresses, written once requests are served, completely or
 * not at all.
 */

import { rmSync } from "node:fs";
import { errorMessage, TikvError } from "../../base/index.js";
import { replaceFileSync } from "../../base/os/index.js";
import type { CertificatePaths } from "../certificate_folder.js";

/** Addresses as clients use them; null if the role has no such address. */
export interface ReadyInfo {
  /** Where PD listens. */
  readonly pd: string | null;
  /** Present when PD tells clients another address than `pd`. */
  readonly advertised_pd?: string;
  readonly store: string | null;
  readonly status: string | null;
  /**
   * Where the store's gRPC listens; differs from `store` behind a proxy or with port forwarding.
   */
  readonly listen: string | null;
  /** Present with --stores: the other stores that run. */
  readonly extra_stores?: readonly { readonly name: string; readonly store: string; readonly status: string | null }[];
  /** Empty with --memory. */
  readonly data_dir: string;
  readonly engine: string | null;
  /** Present when a faster binding can be installed. */
  readonly hint?: string;
  /** Present when the store is not in the key mode V1. */
  readonly key_mode?: "V1TTL" | "V2";
  /** With TLS: the files with which clients of this machine can connect; none if a variable gave the secret. */
  readonly tls?: Partial<CertificatePaths> & { readonly secretFile?: string };
  /** Present when the store serves requests but refuses writes, or was removed, and while --stores removes stores. */
  readonly warning?: string;
  /** Present while an extra store is down, or a Region lacks its majority or, with `up`, its leader or voters. */
  readonly not_ready?: string;
}

/** Removes the file of an earlier process, so that it is not taken for this one's. */
export function clearReadyFile(path: string): void {
  rmSync(path, { force: true });
}

/** Writes `info` as JSON. Errs with RUTILE:Start:ReadyFile. */
export function writeReadyFile(path: string, info: ReadyInfo): void {
  try {
    replaceFileSync(path, `${JSON.stringify(info)}\n`, { isShared: true, isDurable: false });
  } catch (cause) {
    const text = `cannot write the ready file ${path}: ${errorMessage(cause)}`;
    throw new TikvError("RUTILE:Start:ReadyFile", text, { cause });
  }
}
