/** The client behind an adapter: one that it opens and closes itself, or one that the program lends it. */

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

  constructor(
    private readonly source: Source,
    private readonly options: OpenOptions = {},
  ) {}

  /** Returns the client. After a failure to open it, or after close(), the next call opens it again. */
  get(): Promise<Client> {
    const { source } = this;
    if (isClient(source)) return Promise.resolve(source);
    this.opening ??= open(source, this.options).catch((error: unknown) => {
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
