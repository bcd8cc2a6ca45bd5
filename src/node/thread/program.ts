/** What a program gives to open(), and the errors that it gets back. It needs neither PD nor the store. */
import { realpathSync } from "node:fs";
import { type Loaded, loadProgramKeys } from "../../base/config/index.js";
import { errorMessage, FOR_READING, TikvError } from "../../base/index.js";
import { holderIn, SINCE_THE_WAIT } from "../../rpc/ipc/index.js";
import { checkDataDir } from "../process/startup_checks.js";

/** Settings of the config file, as a program gives them. */
export type ProgramKeys = Parameters<typeof loadProgramKeys>[0];

/** Keys for ports, for other processes and for other directories. */
const NOT_EMBEDDED = [
  /^(advertise-)?client-urls$/,
  /^server\.(advertise-)?(status-)?addr$/,
  /^security\.(ca|cert|key)-path$/,
  /^(etcd\.|pd\.endpoints$)/,
  /^(storage\.)?data-dir$/,
];

export function invalid(text: string): TikvError {
  return new TikvError("RUTILE:Client:InvalidArgument", text);
}

/** Returns the configuration with these keys of the file. Throws InvalidArgument. */
export function embeddedConfig(keys: ProgramKeys): Loaded<"start"> {
  const foreign = Object.keys(keys).find((key) => NOT_EMBEDDED.some((pattern) => pattern.test(key)));
  if (foreign !== undefined) {
    throw invalid(`config: ${foreign} applies only to a server; remove it, or use rutile start`);
  }
  const loaded = loadProgramKeys(keys);
  if (loaded.ok) return loaded.value;
  throw invalid(`config: ${loaded.error}`);
}

/** Creates a directory if it is missing and to be written, and returns the one path that all its names lead to. */
export function embeddedDir(path: string, isReadOnly = false): string {
  try {
    if (!isReadOnly) checkDataDir(path);
  } catch (error) {
    throw forProgram(error, path);
  }
  return realpathSync(path);
}

/** Replaces advice about the flags of a server by what a program can do. */
export function forProgram(error: unknown, dir: string, hasWaited = false): unknown {
  if (!(error instanceof TikvError)) return error;
  const message = errorMessage(error);
  if (error.code === "RUTILE:Start:Directory") {
    return invalid(`${message}. To reach a server, open its URL, such as "rutile://127.0.0.1:2379"`);
  }
  if (error.code === "RUTILE:Engine:Locked") {
    const what = `${dir} is open in ${holderIn(error)}${hasWaited ? SINCE_THE_WAIT : ""}`;
    const text = message.includes(FOR_READING)
      ? `${what}${FOR_READING}. Close that client, or open it with { shared: true } so that it releases the directory`
      : `${what}. To share it, pass { shared: true } to this open(); the owner does not need the option`;
    return new TikvError(error.code, text, { cause: error });
  }
  if (!message.includes("another --data-dir")) return error;
  const text = message.replace("another --data-dir", "another path");
  return new TikvError(error.code, text, { cause: error });
}
