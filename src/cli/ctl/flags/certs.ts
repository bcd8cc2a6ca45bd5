/** `rutile ctl --certs DIR`: which files of a folder of `rutile cert` the command shows. */
import { existsSync, readdirSync } from "node:fs";
import { errorMessage, TikvError } from "../../../base/index.js";
import { type CertificatePaths, pathsIn } from "../../../node/index.js";
import { SERVER_NAME, type TlsFiles, type TlsNames } from "../../../rpc/tls/index.js";

/** Files, and the flags by which errors name them. */
interface Choice {
  readonly files: TlsFiles;
  readonly names: TlsNames;
}

const FLAG = "--certs";

function fail(dir: string, text: string): never {
  throw new TikvError("RUTILE:Tls:Files", `${FLAG}: ${dir}: ${text}`);
}

function filesIn(dir: string): string[] {
  try {
    return readdirSync(dir).sort();
  } catch (error) {
    return fail(dir, `${errorMessage(error)}; specify a directory written by rutile cert`);
  }
}

/** Returns the servers' pair, which may do everything, or else the only client's. */
function pairIn(dir: string): CertificatePaths {
  const names = filesIn(dir)
    .flatMap((file) => /^(.+)-key\.pem$/.exec(file)?.[1] ?? [])
    .filter((name) => {
      const { ca, cert } = pathsIn(dir, name);
      return cert !== ca && existsSync(cert);
    });
  const [name, other] = names.includes(SERVER_NAME) ? [SERVER_NAME] : names;
  if (name === undefined) fail(dir, "it has neither server.pem with server-key.pem, nor NAME.pem with NAME-key.pem");
  const paths = pathsIn(dir, name);
  if (other === undefined) return paths;
  const fix = `choose one, such as --cert ${paths.cert} --key ${paths.key}`;
  return fail(dir, `it has the certificates of ${names.join(", ")}; ${fix}`);
}

/** Takes from the folder what the other flags have not given. Throws RUTILE:Tls:Files. */
export function withFolder(dir: string, { files, names }: Choice): Choice {
  const hasPair = (files.cert ?? files.key) !== undefined;
  const { cert, key } = hasPair ? files : pairIn(dir);
  return {
    files: { ca: files.ca ?? pathsIn(dir, SERVER_NAME).ca, cert, key },
    names: {
      ...(hasPair ? names : { cert: FLAG, key: FLAG }),
      ca: files.ca === undefined ? FLAG : names.ca,
    },
  };
}
