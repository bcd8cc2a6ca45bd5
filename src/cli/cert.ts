/** `rutile cert`: certificates for a small cluster. */
import { isIP } from "node:net";
import { resolve } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import { dataDirOf, pathOf, secretOf } from "./flags.js";
import { listOption } from "./repeats.js";

interface CertFlags {
  readonly dir: string;
  readonly hosts: readonly string[];
  readonly client: readonly string[];
  readonly days: number;
  readonly secretFile?: string;
}

const DAYS_MAX = 36_500;
/** Longer than clients of some systems accept from a server. */
const DAYS_DEFAULT = 825;

const HELP = `
For a cluster with a secret, writes ca.pem, NAME.pem and NAME-key.pem for clients that cannot take the secret
or should have fewer rights:
  rutile cert --secret-file secret --client tidb

Without a secret, writes these files to --dir, readable only by the current user:
  ca.pem, ca-key.pem            the CA; keep ca-key.pem away from servers
  server.pem, server-key.pem    for PD and all stores
  NAME.pem, NAME-key.pem        for each client; NAME is its common name

Run the command again to renew the certificates or to change --hosts: the CA and all private keys are kept,
and running processes load the new files without a restart.

Example without a secret:
  rutile cert --dir certs --hosts pd.example.com,10.0.0.1,10.0.0.2 --client app --client backup
  rutile ctl --cacert certs/ca.pem --cert certs/app.pem --key certs/app-key.pem stores`;

/** Adds `cert` to the program. */
export function registerCert(program: Command): void {
  program
    .command("cert")
    .description("create or renew TLS certificates for clients, or for a cluster without a secret")
    .option("--secret-file <file>", "the cluster's secret (or RUTILE_SECRET), which signs the certificates", pathOf)
    .option("--dir <dir>", "output directory", dataDirOf, "certs")
    .option("--hosts <names,...>", "host names and IP addresses at which the servers are reached", hostsOf, [
      "localhost",
      "127.0.0.1",
      "::1",
    ])
    .addOption(listOption("--client <name>", "name of a client", clientOf).default([], "client"))
    .option("--days <days>", "how long the certificates are valid", daysOf, DAYS_DEFAULT)
    .addHelpText("after", HELP)
    .action(write);
}

const HOST = /^(?:\*\.)?[A-Za-z0-9_](?:[A-Za-z0-9_.-]*[A-Za-z0-9_])?$|^[0-9A-Fa-f:.]+$/;

function hostsOf(text: string): readonly string[] {
  const hosts = text.split(",").map((host) => host.trim());
  if (hosts.every((host) => HOST.test(host) && (!host.includes(":") || isIP(host) === 6))) {
    return hosts;
  }
  throw new InvalidArgumentError("Expected names or IP addresses without ports, separated by commas.");
}

/** A name is also a file's, and an authority or server must not be overwritten by a client. */
function clientOf(name: string): string {
  const isFree = !/^(ca|server)$|-key$/i.test(name);
  if (isFree && /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$/.test(name)) return name;
  throw new InvalidArgumentError('Expected letters, digits, "-", "_", "."; not ca, server, …-key.');
}

function daysOf(text: string): number {
  const days = Number(text);
  if (/^\d{1,5}$/.test(text) && days > 0 && days <= DAYS_MAX) return days;
  throw new InvalidArgumentError(`Expected a whole number from 1 to ${DAYS_MAX}.`);
}

async function write({ client, days, dir, hosts, secretFile }: CertFlags, command: Command): Promise<void> {
  const { pathsIn, writeCertificates } = await import("../node/index.js");
  const { readSecrets, SERVER_NAME } = await import("../rpc/tls/index.js");
  const clients = client.length === 0 ? ["client"] : client;
  const secret = secretOf(secretFile);
  if (secret !== undefined) {
    if (command.getOptionValueSource("hosts") === "cli") {
      const why = `--hosts has no effect with ${secret.name}, because each host signs its own certificate`;
      command.error(`${why}; omit --hosts, or remove ${secret.name} to create a separate CA`);
    }
    writeCertificates({ dir, hosts, clients, days, secrets: readSecrets(secret.source, secret.name) });
    console.error(`rutile: ca.pem and the certificates for ${clients.join(", ")} are in ${dir}`);
    return;
  }
  writeCertificates({ dir, hosts, clients, days });
  const { ca, cert, key } = pathsIn(resolve(dir), SERVER_NAME);
  const lines = [
    "[security]",
    ...[
      ["ca-path", ca],
      ["cert-path", cert],
      ["key-path", key],
    ].map(([name, path]) => `${name} = ${JSON.stringify(path)}`),
  ];
  console.error(`rutile: certificates for ${[SERVER_NAME, ...clients].join(", ")} are in ${dir}`);
  console.error("rutile: for the configuration of PD (there: cacert-path) and of each store:");
  console.log(lines.join("\n"));
}
