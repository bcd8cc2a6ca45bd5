/**
 * Takes requests that are too large out of the bytes of a call while these arrive. It decides by
 * the lengths that precede a message and each request of a BatchCommands message, so it never
 * holds the bytes of such a request. PURE. Hot path: `push` sees every chunk of a batch stream.
 */
import { assert } from "../../../base/index.js";
import { MalformedWire, tikvpb, WireReader } from "../../../format/pb/index.js";

/** One byte of flags and four bytes of length. */
export const FRAME_HEAD_BYTES = 5;
/** Three varints: the tag of a request, its length, and the tag of its command. */
const FIELD_HEAD_BYTES_MAX = 30;
const REQUEST_TAG = 0x0a;
/** An id is a varint, with a tag of its own if the ids are not packed. */
const ID_BYTES_MAX = 11;
/** Room for the fields of a message that are neither requests nor ids. */
const SPARE_BYTES = 1024;
const NOTHING: Buffer = Buffer.alloc(0);

type RequestId = tikvpb.BatchCommandsRequest["requestIds"][number];

/** A request that was taken out of its message. */
export interface DroppedRequest {
  /** Its field number in the oneof of BatchCommands. */
  readonly cmd: number;
  readonly bytes: number;
}

export interface SieveLimits {
  /** Largest request of a command in `cmds`. */
  readonly requestBytesMax: number;
  readonly cmds: ReadonlySet<number>;
  /** Most requests of one message. */
  readonly requestsMax: number;
  /** A longer message is passed on as it is, for grpc-js to refuse it. */
  readonly messageBytesMax: number;
}

export interface SieveEvents {
  /** The next bytes of the stream, without the requests that are too large. */
  pass(bytes: Buffer): void;
  dropped(request: DroppedRequest, id: RequestId): void;
  /** The stream must end; the sieve discards all that follows. */
  failed(reason: SieveFailure): void;
}

export type SieveFailure = "malformed" | "tooMany" | "mismatch";

/** A message that is long enough to hold a request that is too large, while it arrives. */
class LongMessage {
  /** The requests that stay, with their tags and lengths. */
  private readonly requests: Buffer[] = [];
  /** All other fields; the ids are among them, and usually come last. */
  private readonly others: Buffer[] = [];
  private othersBytes = 0;
  private count = 0;
  /** By the index of the request. */
  private readonly dropped = new Map<number, DroppedRequest>();
  /** What is missing of the present field, and where it goes; undefined: it is discarded. */
  private fieldLeft = 0;
  private into: Buffer[] | undefined;

  /** `left`: how many bytes of the message are missing. */
  constructor(
    private left: number,
    private readonly limits: SieveLimits,
  ) {}

  get isComplete(): boolean {
    return this.left === 0;
  }

  /** Returns how many of `bytes` it took; 0 if it needs more of them at once. */
  take(bytes: Buffer): number | SieveFailure {
    if (this.fieldLeft === 0) {
      const headBytes = Math.min(this.left, FIELD_HEAD_BYTES_MAX);
      if (bytes.length < headBytes) return 0;
      const failure = this.beginField(new WireReader(bytes, 0, headBytes));
      if (failure !== undefined) return failure;
    }
    const taken = Math.min(this.fieldLeft, bytes.length);
    this.into?.push(bytes.subarray(0, taken));
    this.fieldLeft -= taken;
    this.left -= taken;
    return taken;
  }

  /** Reports the requests that were dropped, and passes the others on as one message. */
  finish(events: SieveEvents): SieveFailure | undefined {
    assert(this.isComplete && this.fieldLeft === 0, "a message ends with its last field");
    let rest: tikvpb.BatchCommandsRequest;
    try {
      rest = tikvpb.BatchCommandsRequest.decode(Buffer.concat(this.others));
    } catch {
      return "malformed";
    }
    const ids = rest.requestIds;
    if (ids.length !== this.count) return "mismatch";
    for (const [index, request] of this.dropped) events.dropped(request, ids[index] as RequestId);
    if (this.requests.length === 0) return undefined;
    const requestIds = ids.filter((_, index) => !this.dropped.has(index));
    const tail = Buffer.from(tikvpb.BatchCommandsRequest.encode({ ...rest, requestIds }).finish());
    const head = Buffer.alloc(FRAME_HEAD_BYTES);
    const length = this.requests.reduce((sum, part) => sum + part.length, tail.length);
    head.writeUInt32BE(length, 1);
    for (const part of [head, ...this.requests, tail]) events.pass(part);
    return undefined;
  }

  private beginField(wire: WireReader): SieveFailure | undefined {
    const { cmds, requestBytesMax, requestsMax } = this.limits;
    try {
      const tag = wire.tag();
      let bytes = 0;
      if ((tag & 7) === 2) bytes = wire.number();
      else wire.skip(tag);
      this.fieldLeft = wire.at + bytes;
      if (bytes < 0 || this.fieldLeft > this.left) return "malformed";
      if (tag !== REQUEST_TAG) {
        this.into = this.others;
        this.othersBytes += this.fieldLeft;
        return this.othersBytes > requestsMax * ID_BYTES_MAX + SPARE_BYTES ? "tooMany" : undefined;
      }
      const index = this.count++;
      const cmd = bytes > requestBytesMax ? wire.tag() >>> 3 : undefined;
      const isDropped = cmd !== undefined && cmds.has(cmd);
      if (isDropped) this.dropped.set(index, { cmd, bytes });
      this.into = isDropped ? undefined : this.requests;
      return this.count > requestsMax ? "tooMany" : undefined;
    } catch (error) {
      if (error instanceof MalformedWire) return "malformed";
      throw error;
    }
  }
}

/** The sieve of one BatchCommands stream. */
export class RequestSieve {
  /** The beginning of a head that a chunk has cut. */
  private held = NOTHING;
  /** What is missing of a message that is passed on as it is. */
  private passLeft = 0;
  private long: LongMessage | undefined;
  private hasFailed = false;

  constructor(
    private readonly limits: SieveLimits,
    private readonly events: SieveEvents,
  ) {}

  push(chunk: Buffer): void {
    let bytes = this.held.length === 0 ? chunk : Buffer.concat([this.held, chunk]);
    while (bytes.length > 0 && !this.hasFailed) {
      const taken = this.long === undefined ? this.passShort(bytes) : this.sift(this.long, bytes);
      if (taken === 0) break;
      bytes = taken === bytes.length ? NOTHING : bytes.subarray(taken);
    }
    this.held = this.hasFailed ? NOTHING : bytes;
  }

  /** Passes messages on up to the next long one, whose head it takes too. Returns what it took. */
  private passShort(bytes: Buffer): number {
    const { messageBytesMax, requestBytesMax } = this.limits;
    let end = this.passLeft;
    while (end + FRAME_HEAD_BYTES <= bytes.length) {
      const length = bytes.readUInt32BE(end + 1);
      // The fields of a compressed message cannot be seen.
      if (length > requestBytesMax && length <= messageBytesMax && bytes[end] === 0) {
        this.long = new LongMessage(length, this.limits);
        break;
      }
      end += FRAME_HEAD_BYTES + length;
    }
    const passed = Math.min(end, bytes.length);
    this.passLeft = end - passed;
    if (passed > 0) this.events.pass(passed === bytes.length ? bytes : bytes.subarray(0, passed));
    return this.long === undefined ? passed : passed + FRAME_HEAD_BYTES;
  }

  private sift(long: LongMessage, bytes: Buffer): number {
    const taken = long.take(bytes);
    if (typeof taken === "string") return this.fail(taken);
    if (!long.isComplete) return taken;
    this.long = undefined;
    const failure = long.finish(this.events);
    return failure === undefined ? taken : this.fail(failure);
  }

  private fail(reason: SieveFailure): 0 {
    this.hasFailed = true;
    this.long = undefined;
    this.events.failed(reason);
    return 0;
  }
}
