/**
 * A registrar passes the reads of Consul's clients on to its agent's API. The answer is wrapped, so that Consul's statuses and the API's own
 * refusals cannot be confused.
 */

export interface RelayedAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Keeps the headers that belong to the answer, and not those of the connection. */
export async function relayed(response: Response): Promise<RelayedAnswer> {
  const headers = Object.fromEntries([...response.headers].filter(([name]) => /^(x-|content-type|vary)/.test(name)));
  return { status: response.status, headers, body: await response.text() };
}
