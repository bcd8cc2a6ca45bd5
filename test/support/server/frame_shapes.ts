/**
 * Other encodings of a BatchCommandsRequest that mean the same, as other clients may send them: fields
 * in another order, varints with padding, fields that no version knows, a field that occurs twice, and an
 * empty context before the real one.
 */
import { concatBytes, type Prng } from "../../../src/base/index.js";
import { WireReader } from "../../../src/format/pb/index.js";

/** `content` is that of a field with a length; otherwise all that follows the tag. */
interface Field {
  readonly tag: number;
  readonly content: Uint8Array;
}

const TAG_FIRST = 0x0a;
/** Field 900 as a varint, as 8 bytes, with a length, and as 4 bytes. */
const UNKNOWN: readonly Field[] = [
  { tag: 900 << 3, content: Uint8Array.of(7) },
  { tag: (900 << 3) | 1, content: new Uint8Array(8) },
  { tag: (900 << 3) | 2, content: Uint8Array.of(0xff, 0xff) },
  { tag: (900 << 3) | 5, content: new Uint8Array(4) },
];
const TAG_PREWRITE = 0x1a;
const TAG_MUTATION = 0x12;
/** The commands whose field 1 is a context: all but the empty one. */
const TAG_EMPTY = (255 << 3) | 2;

function fieldsOf(message: Uint8Array): Field[] {
  const wire = new WireReader(message);
  const fields: Field[] = [];
  while (wire.more) {
    const tag = wire.tag();
    const from = wire.at;
    if ((tag & 7) === 2) fields.push({ tag, content: wire.bytesField() });
    else {
      wire.skip(tag);
      fields.push({ tag, content: message.subarray(from, wire.at) });
    }
  }
  return fields;
}

/** Returns a function that gives a message a random shape. */
export function frameShaper(prng: Prng): (frame: Uint8Array) => Uint8Array {
  const varint = (value: number): Uint8Array => {
    const bytes: number[] = [];
    for (let rest = value; rest > 0 || bytes.length === 0; rest >>>= 7) bytes.push(rest & 0x7f);
    if (prng.ratio(1, 10)) bytes.push(0);
    return Uint8Array.from(bytes, (byte, i) => (i < bytes.length - 1 ? byte | 0x80 : byte));
  };
  /** Encodes fields; those of one number keep their order. */
  const join = (fields: readonly Field[]): Uint8Array => {
    const all = prng.ratio(1, 15) ? [...fields, prng.pick(UNKNOWN)] : [...fields];
    const places = all.map(({ tag }) => tag);
    if (prng.ratio(1, 3)) prng.shuffle(places);
    const parts = places.flatMap((tag) => {
      const at = all.findIndex((field) => field.tag === tag);
      const [{ content }] = all.splice(at, 1) as [Field];
      return (tag & 7) === 2 ? [varint(tag), varint(content.length), content] : [varint(tag), content];
    });
    return concatBytes(...parts);
  };
  const commandFields = (cmdTag: number, field: Field): Field[] => {
    const { tag, content } = field;
    // The last value of a number counts.
    if ((tag & 7) === 0) return prng.ratio(1, 15) ? [{ tag, content: Uint8Array.of(1) }, field] : [field];
    const isContext = tag === TAG_FIRST && cmdTag !== TAG_EMPTY;
    const isMutation = tag === TAG_MUTATION && cmdTag === TAG_PREWRITE;
    if (!isContext && !isMutation) return [field];
    const shaped = { tag, content: join(fieldsOf(content)) };
    return isContext && prng.ratio(1, 15) ? [{ tag, content: new Uint8Array(0) }, shaped] : [shaped];
  };
  const command = ({ tag, content }: Field): Field => ({
    tag,
    content: join(fieldsOf(content).flatMap((field) => commandFields(tag, field))),
  });
  const request = (field: Field): Field =>
    field.tag === TAG_FIRST ? { tag: TAG_FIRST, content: join(fieldsOf(field.content).map(command)) } : field;
  return (frame) => join(fieldsOf(frame).map(request));
}
