/** GET / of a store: what its port answers, and where the dashboard is. PURE. */

/** What the answer names. */
export interface HomeFacts {
  /** Where clients reach the store. */
  readonly address: string;
  readonly pdEndpoints: readonly string[];
  /** Whether the ports of the cluster have TLS. */
  readonly isSecure: boolean;
}

const PATHS = [
  "/live",
  "/status",
  "/ready",
  "/metrics",
  "/config",
  "/config/online",
  "/region",
  "/txn",
  "/slow",
] as const;

function escaped(text: string): string {
  return text.replace(/[&<>"']/g, (char) => `&#${char.charCodeAt(0)};`);
}

function link(url: string): string {
  return `<a href="${escaped(url)}">${escaped(url)}</a>`;
}

/** Returns HTML without script or style: the headers forbid both. */
export function homePage({ address, isSecure, pdEndpoints }: HomeFacts): string {
  const scheme = isSecure ? "https" : "http";
  const pages = pdEndpoints.map((endpoint) => link(`${scheme}://${endpoint}/dashboard/`));
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Rutile store ${escaped(address)}</title>
<h1>Rutile store ${escaped(address)}</h1>
<p>The cluster's dashboard is on PD: ${pages.join(", ")}
<p>This store answers ${PATHS.map(link).join(", ")}
</html>
`;
}
