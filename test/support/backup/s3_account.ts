/** A bucket that knows who signs, and a server on loopback that issues tokens as STS, containers and instances do. */
import type { IncomingMessage } from "node:http";
import { type Exchange, type Operation, type Reply, refusal, withBucket, xml } from "./s3_bucket.js";
import { withS3Mock } from "./s3_mock.js";

export class Account {
  /** The access keys that the bucket takes. The empty one stands for unsigned requests. */
  readonly valid = new Set<string>();
  /** The access key of each request to the bucket. */
  readonly signers: string[] = [];
  issued = 0;
  lifeMs = 3_600_000;
  denied: Operation | undefined;
  /** While it is set, the issuer calls it in place of an answer. */
  onSilence: (() => void) | undefined;

  /** `url`: a prefix of the bucket, without keys. `asked`: the requests to the issuer. */
  constructor(
    readonly url: string,
    readonly issuer: string,
    readonly asked: readonly string[],
  ) {}

  serve({ apply, operation, request: { headers } }: Exchange): Reply {
    const id = /Credential=(\w+)/.exec(headers.authorization ?? "")?.[1] ?? "";
    this.signers.push(id);
    const lacksToken = id.startsWith("ROLE") && headers["x-amz-security-token"] !== `token-${id}`;
    if (this.valid.has(id) && !lacksToken && operation !== this.denied) return apply();
    return id === "" || this.valid.has(id)
      ? refusal(403, "AccessDenied")
      : refusal(400, "ExpiredToken", `${id} is too old`);
  }

  /** Returns the body of the issuer's answer. */
  issue({ method, url = "" }: IncomingMessage, body: Buffer): string {
    if (/\/(api\/token|security-credentials\/)$/.test(url)) return "name";
    const id = `ROLE${++this.issued}`;
    this.valid.add(id);
    const Expiration = new Date(Date.now() + this.lifeMs).toISOString();
    const keys = { AccessKeyId: id, SecretAccessKey: `secret-${id}`, Expiration };
    if (method !== "POST") return JSON.stringify({ ...keys, Token: `token-${id}` });
    const action = new URLSearchParams(`${body}`).get("Action");
    const fields = Object.entries({ ...keys, SessionToken: `token-${id}` })
      .map(([name, text]) => `<${name}>${text}</${name}>`)
      .join("");
    const result = `<${action}Result><Credentials>${fields}</Credentials></${action}Result>`;
    return `${xml(`${action}Response`, result).body}`;
  }
}

/** STS is the issuer during `work`. The variables that `work` sets are taken back. */
export function withAccount(work: (account: Account) => Promise<void>): Promise<void> {
  let account: Account;
  return withBucket((bucket, { location }) =>
    withS3Mock(
      (response, request, body) => {
        if (account.onSilence === undefined) response.end(account.issue(request, body));
        else account.onSilence();
      },
      async ({ location: { endpoint: issuer }, requests }) => {
        account = new Account(`s3://bucket/shop?endpoint=${location.endpoint}`, issuer, requests);
        bucket.serve = (exchange) => account.serve(exchange);
        const before = { ...process.env };
        process.env.AWS_ENDPOINT_URL_STS = issuer;
        try {
          await work(account);
        } finally {
          for (const name of Object.keys(process.env)) if (!(name in before)) delete process.env[name];
          Object.assign(process.env, before);
        }
      },
    ),
  );
}
