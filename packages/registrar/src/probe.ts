/** Runs one HTTP or TCP check. */
import { once } from "node:events";
import { type IncomingMessage, request as plainRequest } from "node:http";
import { request as secureRequest } from "node:https";
import { connect } from "node:net";
import type { Check, CheckStatus } from "@patina/consul-protocol";
import { type Address, formatAddress, parseAddress } from "@patina/endpoints";

/** `own` is the service's address. A redirect passes and is not followed, so that a check reaches only the host that it names. */
export async function probe(
  { kind, target, timeoutMs, method, headers, isTlsVerified }: Check,
  own: Address,
): Promise<CheckStatus> {
  const over = new AbortController();
  const timer = setTimeout(() => over.abort(), timeoutMs);
  const { signal } = over;
  const ignore = (): void => undefined; // Closing the connection raises an error.
  try {
    if (kind === "tcp") {
      const { host, port = 0 } = parseAddress(target) ?? own;
      await once(connect({ host, port, signal }).on("error", ignore), "connect");
      return "passing";
    }
    const url = target.startsWith("/") ? `http://${formatAddress(own.host, own.port)}${target}` : target;
    const joined = Object.fromEntries(Object.entries(headers).map(([name, values]) => [name, values.join(", ")]));
    const options = { method, headers: joined, signal, agent: false, rejectUnauthorized: isTlsVerified };
    const request = (url.startsWith("https:") ? secureRequest : plainRequest)(url, options).on("error", ignore).end();
    const [{ statusCode = 0 }] = (await once(request, "response")) as [IncomingMessage];
    return statusCode < 400 ? "passing" : statusCode === 429 ? "warning" : "critical";
  } catch {
    return "critical"; // The service refuses the connection, or is too slow.
  } finally {
    clearTimeout(timer);
    over.abort();
  }
}
