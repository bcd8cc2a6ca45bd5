/** The connection to one PD, and who waits for it. */
import type { Client } from "@grpc/grpc-js";
import type { Link } from "../rpc/link/index.js";
import { openChannel } from "./channel.js";
import { Line } from "./line.js";
import type { PdClientOptions } from "./options.js";
import { type Expected, Silence } from "./silence.js";

export interface MemberOwner {
  /** Returns whether another PD could take over. The silence of the only one is of no interest. */
  hasChoice(): boolean;
  /** Called again and again while somebody waits for a silent member. */
  onSilent(member: MemberConn): void;
}

export class MemberConn {
  private readonly line: Line;
  private readonly silence: Silence;
  private requests = 0;
  private isWatched = false;

  constructor(
    address: string,
    private readonly options: Pick<PdClientOptions, "link" | "onQuiet" | "tls">,
    private readonly owner: MemberOwner,
  ) {
    this.line = new Line(address, () => openChannel(address, options.tls));
    this.silence = new Silence([this.line], {
      awaited: () => this.awaited(),
      onQuiet: () => options.onQuiet?.(),
      onSilent: () => owner.onSilent(this),
    });
  }

  get isSilent(): boolean {
    return this.silence.isSilent;
  }

  /** Returns the channel for a new call. */
  channel(): Client | Link {
    return this.options.link ?? this.line.channel();
  }

  /** Counts a request, until `release`. */
  expect(): void {
    this.requests++;
    if (this.owner.hasChoice()) this.silence.wake();
  }

  release(count = 1): void {
    this.requests -= count;
  }

  /** See Silence.check(). */
  check(): void {
    if (this.owner.hasChoice()) this.silence.check();
  }

  /** Sets whether its silence matters also without a request. */
  watch(isWatched: boolean): void {
    this.isWatched = isWatched && this.owner.hasChoice();
    if (this.isWatched) this.silence.wake();
  }

  /** Fails the requests that wait for it, so that their callers turn to the leader. */
  leave(): void {
    if (this.requests > 0) this.line.cut();
  }

  close(): void {
    this.silence.stop();
    if (this.isSilent) this.line.cut();
    this.line.close();
  }

  private awaited(): Expected {
    if (this.requests > 0) return "answer";
    return this.isWatched ? "stream" : undefined;
  }
}
