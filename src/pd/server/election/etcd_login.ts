/** The token with which PD calls an etcd that has users. Source: etcd client/v3, retry_interceptor.go. */
import { type Client, status } from "@grpc/grpc-js";
import { ok, type Result } from "../../../base/index.js";
import { methodInfo } from "../../../format/pb/index.js";
import { type CallFailure, callUnary } from "../../../pd_client/index.js";

export interface EtcdUser {
  readonly name: string;
  readonly password: string;
}

/** Metadata of a call. */
type Pass = Readonly<Record<string, string>>;

const AUTHENTICATE = methodInfo("etcdserverpb.Auth", "Authenticate");
/** etcd hashes the password with bcrypt, which is slow on purpose. */
const LOGIN_TIMEOUT_MS = 5000;
const NO_USERS = /authentication is not enabled/;
/** Users were turned on, or changed, since the token was asked for. */
const OUTDATED = /user name is empty|revision of auth store is old/;

export class EtcdLogin {
  /** Counts at all members. */
  pass: Pass | undefined;
  /** The logins under way. Only calls to the same member share one, since a member may be silent. */
  private readonly logins = new Map<Client, Promise<Result<Pass, CallFailure>>>();

  constructor(private readonly user: EtcdUser) {}

  /** Runs `call` with a token. If etcd refuses the token, the call had no effect and is repeated once. */
  async call<T>(
    channel: Client,
    call: (pass: Pass) => Promise<Result<T, CallFailure>>,
  ): Promise<Result<T, CallFailure>> {
    for (let isRepeated = false; ; isRepeated = true) {
      const pass = this.pass === undefined ? await this.sharedLogin(channel) : ok(this.pass);
      const reply = pass.ok ? await call(pass.value) : pass;
      if (reply.ok) return reply;
      const isOutdated = reply.error.status === status.UNAUTHENTICATED || OUTDATED.test(reply.error.message);
      if (isOutdated && pass.ok && this.pass === pass.value) this.pass = undefined;
      if (!isOutdated || isRepeated) return reply;
    }
  }

  private sharedLogin(channel: Client): Promise<Result<Pass, CallFailure>> {
    const login =
      this.logins.get(channel) ??
      this.logIn(channel).then((pass) => {
        this.logins.delete(channel);
        if (pass.ok) this.pass = pass.value;
        return pass;
      });
    this.logins.set(channel, login);
    return login;
  }

  private async logIn(channel: Client): Promise<Result<Pass, CallFailure>> {
    const reply = await callUnary(channel, AUTHENTICATE, this.user, LOGIN_TIMEOUT_MS);
    if (reply.ok) return ok({ token: reply.value.token });
    return NO_USERS.test(reply.error.message) ? ok({}) : reply;
  }
}
