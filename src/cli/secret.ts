/** `rutile secret`: a new secret for a cluster. */
import { fchmodSync, fstatSync } from "node:fs";
import type { Command } from "commander";

const HELP = `
Whoever has the secret may do everything in the cluster. If the output is a file, it is made private.

Example:
  rutile secret > secret                       once; copy the file to each host
  rutile start --host h1 --join h1,h2,h3 --secret-file secret
  rutile ctl --pd h1,h2,h3 --secret-file secret status

RUTILE_SECRET may stand in for --secret-file. Programs open rutile://SECRET@h1,h2,h3.`;

/** Adds `secret` to the program. */
export function registerSecret(program: Command): void {
  program
    .command("secret")
    .description("print a new secret, which secures a cluster")
    .addHelpText("after", HELP)
    .action(async () => {
      const { newSecret } = await import("../rpc/tls/index.js");
      const { fd } = process.stdout;
      // A shell creates the file of a redirection for everybody to read.
      const output = fstatSync(fd);
      if (output.isFile() && output.uid === process.geteuid?.()) fchmodSync(fd, output.mode & 0o700);
      console.log(newSecret());
    });
}
