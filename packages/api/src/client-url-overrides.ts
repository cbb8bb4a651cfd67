/**
 * Lets a command reach agents whose advertised URL does not work from its workstation, for example because it must use
 * a tunnel or a container's published port. Callers keep referring to an agent by its advertised URL, and only the
 * connection goes to the other address. The overrides apply to all API clients of this process.
 */

/** Maps an advertised URL to the URL that works from here. */
const reachableUrls = new Map<string, string>();
/** Maps a URL to the host name in its agent's certificate, if the certificate does not include the URL's own host. */
const names = new Map<string, string>();

export function reachThrough(advertised: string, reachableUrl: string): void {
  reachableUrls.set(advertised.replace(/\/$/, ""), reachableUrl);
}

/**
 * Declares that `url`, such as `https://localhost:9000`, leads to the host `name`, such as `iad-1.internal`. Clients
 * then check the server's certificate against that name, and address their signed credential to it.
 */
export function expectName(url: string, name: string): void {
  names.set(url, name);
}

export function reachableUrlOf(api: string): string {
  return reachableUrls.get(api) ?? api;
}

export function expectedNameAt(url: string): string | undefined {
  return names.get(url);
}
