/** The client behind an adapter. The adapter either opens and closes it, or borrows it from the program. */

import { reportedElsewhere } from "../base/index.js";
import type { Client } from "../client/index.js";
import { open } from "./open.js";
import type { OpenOptions, OpenTarget } from "./target.js";

/** A target for open(), or a client that open() returned. An adapter does not close a client that is passed to it. */
export type Source = OpenTarget | Client;

export function isClient(source: Source): source is Client {
  return typeof source === "object" && source !== null && "transaction" in source;
}

export class AdapterClient {
  private opening: Promise<Client> | undefined;

  private readonly borrowed: Client | undefined;
  /** A closure, so that a program that logs its adapter shows no secret of the target or the options. */
  private readonly open: () => Promise<Client>;

  constructor(source: Source, options: OpenOptions = {}) {
    this.borrowed = isClient(source) ? source : undefined;
    this.open = () => open(source as OpenTarget, options);
  }

  /** Returns the client. After a failure to open it, or after close(), the next call opens it again. */
  get(): Promise<Client> {
    if (this.borrowed !== undefined) return Promise.resolve(this.borrowed);
    this.opening ??= this.open().catch((error: unknown) => {
      this.opening = undefined;
      throw error;
    });
    return this.opening;
  }

  async close(): Promise<void> {
    const { opening } = this;
    this.opening = undefined;
    await (await opening?.catch(reportedElsewhere))?.close();
  }
}
