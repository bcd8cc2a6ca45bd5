/** Returns how people run this program: by the script of a checkout, or by npx in a project that depends on it. */
export function ownCommand(): string {
  return import.meta.url.includes("/node_modules/") ? "npx rutile" : "npm run rutile --";
}
