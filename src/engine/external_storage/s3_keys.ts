/**
 * The keys that sign requests: those of the URL, else those of the environment, else those of AWS's provider, which
 * knows profiles and roles and renews what expires. Without any, requests go unsigned.
 *
 * The provider is asked when a variable names a source for it, or when the service refuses an unsigned request.
 * So an open bucket neither waits for a metadata service, nor gets the keys of an account that it does not know.
 */
import { err, errorMessage, ok, type Result, rethrowAssertion, type Timers, withoutSecrets } from "../../base/index.js";
import { handle } from "./s3_http.js";
import { DEFAULT_REGION, type S3Location } from "./types.js";

const SOURCE_VARIABLES = [
  ...["AWS_PROFILE", "AWS_WEB_IDENTITY_TOKEN_FILE"],
  ...["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"],
];
/** The provider itself waits for STS or for a profile's program without end. */
export const LOOKUP_MS = 45_000;
const REASON_LENGTH_MAX = 300;

export interface Keys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string;
}

/** It keeps its keys until they are about to expire. */
type Provider = () => Promise<Omit<Keys, "sessionToken"> & { readonly sessionToken?: string }>;

const namedSource = (): string | undefined => SOURCE_VARIABLES.find((name) => process.env[name]);

function givenKeys(location: S3Location): Keys | undefined {
  const { env } = process;
  const [accessKeyId = "", secretAccessKey = "", sessionToken = ""] =
    location.accessKey === ""
      ? [env.AWS_ACCESS_KEY_ID, env.AWS_SECRET_ACCESS_KEY, env.AWS_SESSION_TOKEN]
      : [location.accessKey, location.secretAccessKey, location.sessionToken];
  if (accessKeyId === "") return undefined;
  // A key that was read from a file often ends with a line break.
  return {
    accessKeyId: accessKeyId.trim(),
    secretAccessKey: secretAccessKey.trim(),
    sessionToken: sessionToken.trim(),
  };
}

export class S3Keys {
  /** Present once it has given keys. From then on no request goes unsigned. */
  private provider: Provider | undefined;
  private latest: Keys | undefined;
  private firstLookup: Promise<unknown> | undefined;
  private lookup: Promise<Result<Keys, string>> | undefined;

  constructor(
    private readonly location: S3Location,
    private readonly usesProvider: boolean,
    private readonly timers: Timers,
  ) {}

  /** Whether `renew` can bring other keys. */
  get areRenewable(): boolean {
    return this.usesProvider && givenKeys(this.location) === undefined;
  }

  /** Returns the keys for one try, undefined for an unsigned one, or why expired keys have no successor. */
  async current(): Promise<Result<Keys | undefined, string>> {
    if (!this.areRenewable) return ok(givenKeys(this.location));
    if (namedSource() !== undefined) {
      this.firstLookup ??= this.lookUp();
      await this.firstLookup;
    }
    if (this.provider === undefined) return ok(undefined);
    const keys = await this.ask(this.provider);
    return keys.ok ? keys : this.lookUp();
  }

  /** Takes the keys that the service has refused. Returns whether there are others, or why there are none. */
  async renew(refused: Keys | undefined): Promise<Result<boolean, string>> {
    const areOther = (keys: Keys | undefined): boolean => JSON.stringify(keys) !== JSON.stringify(refused);
    if (areOther(this.latest)) return ok(true);
    const keys = await this.lookUp();
    return keys.ok ? ok(areOther(keys.value)) : keys;
  }

  /** Asks a new provider, which has nothing cached and waits for no earlier answer. Requests share one look-up. */
  private lookUp(): Promise<Result<Keys, string>> {
    const work = async (): Promise<Result<Keys, string>> => {
      const { sdk } = await import("./s3_sdk.js");
      // The SDK would take an empty variable for the region of its token service.
      const region = process.env.AWS_REGION === "" ? this.location.region || DEFAULT_REGION : undefined;
      const parent = region === undefined ? {} : { parentClientConfig: { region } };
      // Other programs rewrite the file of the profiles when its tokens expire.
      const provider = sdk.defaultProvider({
        ignoreCache: true,
        clientConfig: { requestHandler: { handle } },
        ...parent,
      });
      const keys = await this.ask(provider);
      if (keys.ok) this.provider = provider;
      return keys;
    };
    this.lookup ??= work().finally(() => {
      this.lookup = undefined;
    });
    return this.lookup;
  }

  private async ask(provider: Provider): Promise<Result<Keys, string>> {
    let endWait = (): void => {};
    const silence = new Promise<never>((_, reject) => {
      endWait = this.timers.after(LOOKUP_MS, () => reject(new Error("it has timed out")));
    });
    try {
      const given = await Promise.race([provider(), silence]);
      const { accessKeyId, secretAccessKey, sessionToken = "" } = given;
      this.latest = { accessKeyId, secretAccessKey, sessionToken };
      return ok(this.latest);
    } catch (error) {
      rethrowAssertion(error);
      const reason = withoutSecrets(errorMessage(error)).slice(0, REASON_LENGTH_MAX);
      return err(`AWS's provider has no credentials for ${namedSource() ?? "this machine"}: ${reason}`);
    } finally {
      endWait();
    }
  }
}
