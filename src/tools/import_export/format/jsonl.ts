/**
 * JSON Lines: {"key":"a","value":"1"}, one pair a line. Such objects are also read from an array,
 * over several lines each, and as etcdctl prints them.
 */
import { EMPTY_BYTES, escapeControls, utf8 } from "../../../base/index.js";
import {
  choosesColumns,
  type Layout,
  layoutOf,
  missingIn,
  missingText,
  noteUnread,
  type ReadOptions,
} from "./columns.js";
import { checkFitsText, type Fields, keyFields, kindName, pairOf, textOrBase64 } from "./fields.js";
import { jsonArrayOf, nestedKeyFields } from "./json_key.js";
import { JsonReader } from "./json_reader.js";
import { Notes } from "./notes.js";
import { oldExportMarker } from "./old_export.js";
import { atPlace, DataError, type DataPair, type Decoder, type Encoder, quoted } from "./pair.js";
import { openText } from "./text.js";

const isAnyText = (): boolean => true;

function lineOf(pair: DataPair, isTxn: boolean): string {
  checkFitsText(pair);
  const { expires, key, value } = pair;
  const parts = jsonArrayOf(key);
  const [shown, key64] = parts === undefined ? keyFields(key, isAnyText) : [parts];
  const [valueText, value64] = textOrBase64(value, isAnyText);
  const fields: Record<string, unknown> = { key: shown, key64, value: valueText, value64 };
  if (expires > 0) fields.expires = expires;
  fields.key_kind = kindName(isTxn);
  // JSON.stringify leaves DEL and the C1 controls as they are, and the line may go to a terminal.
  return `${escapeControls(JSON.stringify(fields))}\n`;
}

/** `isTxn`: whether each line says that its pair is transactional, or raw. */
export function jsonlEncoder(isTxn: boolean): Encoder {
  return {
    head: EMPTY_BYTES,
    encode: async (pairs) => utf8(pairs.map((pair) => lineOf(pair, isTxn)).join("")),
    end: async () => EMPTY_BYTES,
  };
}

/** Makes pairs of the objects of a file. */
class Objects {
  /** Those of the last object; the next one mostly has the same. */
  private names: readonly string[] | undefined;
  private layout: Layout = new Map();
  private hasSeenTtl = false;
  private readonly notes: Notes;

  constructor(
    private readonly reader: JsonReader,
    private readonly nowSeconds: number,
    private readonly options: ReadOptions,
  ) {
    this.notes = new Notes(options.note);
  }

  /** Returns the pair of the reader's object; undefined for what etcdctl prints around pairs. */
  take(): DataPair | undefined {
    const { reader } = this;
    const names = reader.names();
    if (reader.isEtcdRest()) {
      if (names.includes("more")) this.notes.say("etcd has more keys than it printed: --limit truncated the output");
      return undefined;
    }
    const fields = reader.isEtcdPair ? this.etcdFields(names) : this.fields(names);
    return pairOf(fields, reader, this.nowSeconds, this.notes);
  }

  /** A member may be missing in some objects, so a mistyped name shows only at the end. */
  end(): void {
    const { ttlColumn } = this.options;
    if (ttlColumn === undefined || this.hasSeenTtl) return;
    this.notes.say(`no object has the member ${quoted(ttlColumn)}, so no pair expires`);
  }

  private etcdFields(names: readonly string[]): Fields {
    const { notes, reader } = this;
    const member = (name: string): string | undefined =>
      names.includes(name) ? reader.text(names.indexOf(name)) : undefined;
    if (choosesColumns(this.options)) {
      throw new DataError("this is the JSON of etcdctl, which has no columns to choose");
    }
    if (names.includes("lease")) notes.once("lease", "keys with an etcd lease will not expire");
    if (!names.includes("value")) {
      notes.once("empty", "keys that etcdctl printed without a value get an empty value");
    }
    return { key64: member("key"), value64: member("value") ?? "" };
  }

  private fields(names: readonly string[]): Fields {
    const { options, reader } = this;
    const fields: Fields = { isArray: options.array };
    const layout = this.layoutOf(names);
    for (const [field, index] of layout) {
      const kind = reader.kind(index);
      if (kind === "null") continue;
      if (kind === "plain" || field === "value") fields[field] = reader.text(index);
      else if (field === "key") Object.assign(fields, nestedKeyFields(reader.text(index)));
      else throw new DataError(`${field} is an object or an array; only a key or a value may be one`);
    }
    if (options.rowAsJson === true) fields.value = reader.whole();
    // null beside value64 is a member that is not used; alone it is a value like any other.
    if (layout.has("value") && fields.value64 === undefined) fields.value ??= "null";
    return fields;
  }

  private layoutOf(names: readonly string[]): Layout {
    const { names: last, options } = this;
    if (last?.length === names.length && names.every((name, i) => name === last[i])) {
      return this.layout;
    }
    const layout = layoutOf(names, options);
    const [missing] = missingIn(layout, options);
    if (missing !== undefined) throw new DataError(missingText(missing, "member", names, options));
    noteUnread(names, layout, "member", options, this.notes);
    this.hasSeenTtl ||= layout.has("ttl");
    this.names = names;
    this.layout = layout;
    return layout;
  }
}

/** `nowSeconds`: from when `ttl` counts. */
export function jsonlDecoder(nowSeconds: number, options: ReadOptions = {}): Decoder {
  return async function* decode(source) {
    const file = await openText(source);
    try {
      if (options.columns !== undefined) throw new DataError("--columns is for tables, not JSON");
      const reader = new JsonReader(file.lineEnd);
      const objects = new Objects(reader, nowSeconds, options);
      const marked = oldExportMarker(file.head.toString());
      for await (const chunk of file.chunks) {
        const pairs: DataPair[] = [];
        atPlace(reader, () => {
          for (let at = reader.read(chunk, 0); at >= 0; at = reader.read(chunk, at)) {
            const pair = objects.take();
            if (pair !== undefined) pairs.push(pair);
          }
        });
        yield marked(pairs);
      }
      atPlace(reader, () => reader.end());
      objects.end();
    } finally {
      await file.close();
    }
  };
}
