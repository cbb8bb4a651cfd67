/**
 * How this process reaches agents whose advertised address it cannot use, as through a tunnel or a published port. Callers keep naming an
 * agent by its advertised URL, and only the connection goes elsewhere.
 */

/** By advertised URL, the one that works from here. */
const ways = new Map<string, string>();
/** By URL, the name in the agent's certificate, where the URL's own host is not in it. */
const names = new Map<string, string>();

export function reachThrough(advertised: string, given: string): void {
  ways.set(advertised.replace(/\/$/, ""), given);
}

/** The certificate at `url` is then checked for this name, and a signed identity holds only for an agent of that name. */
export function expectName(url: string, name: string): void {
  names.set(url, name);
}

export function wayTo(api: string): string {
  return ways.get(api) ?? api;
}

export function expectedNameAt(url: string): string | undefined {
  return names.get(url);
}
