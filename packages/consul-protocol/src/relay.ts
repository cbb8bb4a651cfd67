/**
 * The envelope for a Consul response that travels through Patina's own API. A registrar forwards lookups from Consul's
 * clients to its agent, and gets the response back in this form. Wrapping it keeps Consul's status codes from being
 * confused with errors of Patina's API.
 */

export interface RelayedAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Keeps the headers that describe the content, and drops those of the connection. */
export async function toRelayedAnswer(response: Response): Promise<RelayedAnswer> {
  const headers = Object.fromEntries([...response.headers].filter(([name]) => /^(x-|content-type|vary)/.test(name)));
  return { status: response.status, headers, body: await response.text() };
}
