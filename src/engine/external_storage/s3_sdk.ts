/**
 * The libraries for S3. Import this module only with `import()`, or for its types. In the package it is one file with
 * all its dependencies (src/packaging/lazy.mjs), so it must import nothing of Rutile.
 */
import { S3 } from "@aws-sdk/client-s3";
import { defaultProvider } from "@aws-sdk/credential-provider-node";
import { NodeHttpHandler } from "@smithy/node-http-handler";
import { HttpsProxyAgent } from "hpagent";
import { getProxyForUrl } from "proxy-from-env";

export const sdk = { defaultProvider, getProxyForUrl, HttpsProxyAgent, NodeHttpHandler, S3 };
