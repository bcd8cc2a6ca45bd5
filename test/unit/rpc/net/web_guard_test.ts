/** Requests that a browser sends for another web site are told from all others. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { isFromOtherSite, isOwnHost, webGuard } from "../../../../src/rpc/net/index.js";

const NAMES = new Set(["pd.example.com"]);

for (const [host, expected] of [
  ["127.0.0.1:2379", true],
  ["[::1]:2379", true],
  ["10.0.0.7", true],
  ["localhost:2379", true],
  ["pd.localhost", true],
  ["pd-0:2379", true],
  ["PD.Example.com:80", true],
  ["pd.example.com.", true],
  ["evil.example", false],
  ["127.0.0.1.evil.example:2379", false],
  ["localhost.evil.example", false],
  ["", false],
  [undefined, false],
] as const) {
  test(`host ${host} is ${expected ? "" : "not "}ours`, () => {
    assert.is(isOwnHost(host, NAMES), expected);
  });
}

for (const [what, headers, expected] of [
  ["a program", {}, false],
  ["the page itself", { origin: "http://h:1", "sec-fetch-site": "same-origin" }, false],
  ["a link from elsewhere", { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" }, false],
  ["a script of another site", { origin: "http://evil.example" }, true],
  ["a script on another port", { origin: "http://h:2" }, true],
  ["a file or a sandboxed frame", { origin: "null" }, true],
  ["an image of another site", { "sec-fetch-site": "cross-site", "sec-fetch-mode": "no-cors" }, true],
] as const) {
  test(`${what} is ${expected ? "refused" : "served"}`, () => {
    assert.is(isFromOtherSite({ host: "h:1", ...headers }), expected);
  });
}

const guard = webGuard({ names: ["https://pd.example.com:2379"], key: "the.key" });

for (const [what, headers, isServed] of [
  ["Go's client", { "user-agent": "Go-http-client/1.1" }, true],
  ["Node's fetch", { "user-agent": "node", "accept-language": "*", "sec-fetch-mode": "cors" }, true],
  ["a health check without Host", { host: undefined }, true],
  ["a browser at an advertised name", { "user-agent": "Mozilla/5.0", host: "pd.example.com" }, true],
  ["a browser", { "user-agent": "Mozilla/5.0" }, false],
  ["a script that calls itself curl", { "user-agent": "curl/8", "accept-language": "en" }, false],
  ["a script with the matching origin", { "user-agent": "curl/8", origin: "http://a.example" }, false],
  ["a browser over TLS", { "sec-fetch-mode": "cors", "sec-fetch-site": "same-origin" }, false],
  ["a request that does not say who sends it", {}, false],
] as const) {
  test(`under an unknown name, ${what} is ${isServed ? "served" : "refused"}`, () => {
    const refusal = 'unknown host "a.example": if it is yours, add it to the.key';
    assert.is(guard({ host: "a.example", ...headers }), isServed ? undefined : refusal);
  });
}

test.run();
