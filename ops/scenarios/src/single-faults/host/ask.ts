/** One HTTP request, which is not repeated. */
import { once } from "node:events";
import { get, type IncomingMessage, type RequestOptions } from "node:http";
import { text } from "node:stream/consumers";

/** A later answer is a failure. Both proxies try three machines for a second each. */
const ANSWER_WITHIN_MS = 5000;

export async function ask(options: RequestOptions): Promise<{ status: number | undefined; body: string }> {
  const sent = get({ ...options, agent: false, signal: AbortSignal.timeout(ANSWER_WITHIN_MS) });
  sent.on("error", () => undefined); // After the headers, reading the body reports it.
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return { status: response.statusCode, body: await text(response) };
}
