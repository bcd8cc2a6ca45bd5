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
import { hasEtcdHeader, type JsonObject, JsonReader, type Member } from "./json_reader.js";
import { Notes } from "./notes.js";
import { beginsLikeOldExport, oldExportMarker } from "./old_export.js";
import { atPlace, DataError, type DataPair, type Decoder, type Encoder, quoted } from "./pair.js";
import { RowFields, TYPE_FLAGS } from "./row.js";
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
  private readonly rowFields: RowFields;

  constructor(
    private readonly nowSeconds: number,
    private readonly options: ReadOptions,
    private readonly isOldExport: boolean,
  ) {
    this.notes = new Notes(options.note);
    this.rowFields = new RowFields(options, this.notes);
  }

  /** Returns the pair of an object; undefined for what etcdctl prints around pairs. */
  take(object: JsonObject): DataPair | undefined {
    const { names } = object;
    if (hasEtcdHeader(object) && names.every((name) => /^(header|count|more)$/.test(name))) {
      if (names.includes("more")) this.notes.say("etcd has more keys than it printed: --limit truncated the output");
      return undefined;
    }
    const fields = object.isEtcdPair ? this.etcdFields(object) : this.fields(object);
    return pairOf(fields, object, this.nowSeconds, this.notes, this.options);
  }

  /** A member may be missing in some objects, so a mistyped name shows only at the end. */
  end(): void {
    const { records, ttlColumn } = this.options;
    records?.end(this.notes);
    if (ttlColumn === undefined || this.hasSeenTtl) return;
    this.notes.say(`no object has the member ${quoted(ttlColumn)}, so no pair expires`);
  }

  private etcdFields({ members, names }: JsonObject): Fields {
    const { notes } = this;
    const member = (name: string): string | undefined => members[names.indexOf(name)]?.text;
    if (choosesColumns(this.options)) {
      throw new DataError("this is the JSON of etcdctl, which has no columns to choose");
    }
    if (names.includes("lease")) notes.once("lease", "keys with an etcd lease will not expire");
    if (!names.includes("value")) {
      notes.once("empty", "keys that etcdctl printed without a value get an empty value");
    }
    return { key64: member("key"), value64: member("value") ?? "" };
  }

  private fields(object: JsonObject): Fields {
    const { options } = this;
    const fields: Fields = { isArray: options.array, isOldExport: this.isOldExport };
    const layout = this.layoutOf(object.names);
    for (const [field, index] of layout) {
      const { kind, text } = object.members[index] as Member;
      if (kind === "literal" && text === "null") continue;
      if (kind !== "nested" || field === "value") fields[field] = text;
      else if (field === "key") Object.assign(fields, nestedKeyFields(text));
      else throw new DataError(`${field} is an object or an array; only a key or a value may be one`);
    }
    Object.assign(fields, this.rowFields.of(object));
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
    const [missing] = missingIn(names, options);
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
      const flag = [...TYPE_FLAGS, "null" as const].find((name) => options[name] !== undefined);
      if (flag !== undefined && options.records === undefined) {
        throw new DataError(`--${flag} is for tables, or for JSON with --collection`);
      }
      const reader = await JsonReader.open(
        choosesColumns(options) ? "each row must be a JSON object" : 'a pair looks like {"key":"a","value":"1"}',
      );
      const objects = new Objects(nowSeconds, options, options.txn === false && beginsLikeOldExport(file.head));
      const marked = oldExportMarker(file.head);
      let pairs: DataPair[] = [];
      for await (const text of file.chunks) {
        for (const object of reader.read(text)) {
          const pair = atPlace(object, () => objects.take(object));
          if (pair !== undefined) pairs.push(pair);
        }
        // A short file of records is one batch, so that none of it is written if a flag names no member.
        if (file.isShort && options.records !== undefined) continue;
        yield marked(pairs);
        pairs = [];
      }
      reader.end();
      objects.end();
      if (pairs.length > 0) yield pairs;
    } finally {
      await file.close();
    }
  };
}
