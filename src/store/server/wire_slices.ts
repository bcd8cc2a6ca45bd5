/**
 * Decodes and encodes large messages in slices, as steps of the scheduler: decoding 600,000
 * tiny keys takes a third of a second. Protobuf allows cutting a message between its fields; the
 * parts of a repeated field are then joined in order.
 */

import { MalformedWire, StrictReader, WireReader } from "../../format/pb/index.js";
import type { JobScheduler } from "../jobs/index.js";
import { inSlices, nextSlice, SLICE_ITEMS } from "../storage/index.js";

/**
 * Bytes below which a request is decoded in one piece: it can have at most a few thousand fields.
 */
export const WHOLE_BYTES = 16 * 1024;

type Fields = Record<string, unknown>;

interface Decoder {
  decode(reader: StrictReader): unknown;
}

interface Encoder {
  encode(message: object): { finish(): Uint8Array };
}

/** Returns the message, at once if it is one slice. Throws or rejects if it is malformed. */
export function decodeInSlices(jobs: JobScheduler, codec: Decoder, bytes: Uint8Array): unknown {
  if (bytes.length < WHOLE_BYTES) return codec.decode(new StrictReader(bytes));
  const wire = new WireReader(bytes);
  const first = decodeSlice(codec, bytes, wire);
  return wire.more ? decodeRest(jobs, codec, bytes, wire, first) : first;
}

async function decodeRest(
  jobs: JobScheduler,
  codec: Decoder,
  bytes: Uint8Array,
  wire: WireReader,
  message: Fields,
): Promise<Fields> {
  while (wire.more) {
    const part = await nextSlice(jobs, (items) => decodeSlice(codec, bytes, wire, items));
    for (const name of Object.keys(part)) {
      const [all, further] = [message[name], part[name]];
      if (Array.isArray(all) && Array.isArray(further)) for (const item of further) all.push(item);
      else message[name] = further;
    }
  }
  return message;
}

/** Decodes the next fields. */
function decodeSlice(codec: Decoder, bytes: Uint8Array, wire: WireReader, items = SLICE_ITEMS): Fields {
  const from = wire.at;
  let field = from;
  try {
    for (let fields = 0; wire.more && fields < items; fields++) {
      field = wire.at;
      wire.skip(wire.tag());
    }
  } catch (error) {
    if (error instanceof MalformedWire) throw new MalformedWire(`malformed field at ${field}`);
    throw error;
  }
  return codec.decode(new StrictReader(bytes.subarray(from, wire.at))) as Fields;
}

/** Returns the bytes of a message, at once if it has no long list. */
export function encodeInSlices(jobs: JobScheduler, codec: Encoder, message: object): Uint8Array | Promise<Uint8Array> {
  let long: [string, unknown[]][] | undefined;
  // Every unary answer passes through here: nothing is allocated for those without a long list.
  for (const name of Object.keys(message)) {
    const value = (message as Fields)[name];
    if (!Array.isArray(value) || value.length <= SLICE_ITEMS) continue;
    long ??= [];
    long.push([name, value]);
  }
  return long === undefined ? codec.encode(message).finish() : encodeLists(jobs, codec, message, long);
}

async function encodeLists(
  jobs: JobScheduler,
  codec: Encoder,
  message: object,
  lists: readonly (readonly [string, readonly unknown[]])[],
): Promise<Uint8Array> {
  const rest = { ...message, ...Object.fromEntries(lists.map(([name]) => [name, []])) };
  const parts = [codec.encode(rest).finish()];
  for (const [name, list] of lists) {
    const encode = (part: readonly unknown[]): Uint8Array => codec.encode({ [name]: part }).finish();
    parts.push(...(await inSlices(jobs, list, encode)));
  }
  return Buffer.concat(parts);
}
