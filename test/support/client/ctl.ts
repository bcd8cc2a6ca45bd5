/** Runs `rutile ctl` in this process and captures its output. */
import { Command, CommanderError } from "commander";
import { registerCtl } from "../../../src/cli/ctl/command.js";

export interface Ran {
  readonly out: string;
  readonly error: string;
  readonly code: number;
}

/** Runs `rutile ctl` with `args`. */
export function runCtl(...args: string[]): Promise<Ran> {
  return runCtlWith(new Uint8Array(0), ...args);
}

/** As runCtl, with `input` as standard input. */
export async function runCtlWith(input: Uint8Array, ...args: string[]): Promise<Ran> {
  const out: string[] = [];
  const error: string[] = [];
  let code = 0;
  const program = new Command().exitOverride().configureOutput({ writeErr: (text) => error.push(text.trim()) });
  registerCtl(program, {
    out: (text) => out.push(text),
    bytes: (bytes) => out.push(Buffer.from(bytes).toString("latin1")),
    input: () => Promise.resolve(input),
    error: (text) => error.push(text),
    setExitCode: (set) => {
      code = set;
    },
  });
  try {
    await program.parseAsync(["ctl", ...args], { from: "user" });
  } catch (thrown) {
    if (!(thrown instanceof CommanderError)) throw thrown;
    code = 2;
  }
  return { out: out.join("\n"), error: error.join("\n"), code };
}
