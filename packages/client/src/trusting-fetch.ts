/**
 * Implements the client's `ca` option: a `fetch` that trusts a cluster's own CA. Node's built-in `fetch` accepts no
 * certificates, so this one is built on `node:https`. It does not work in browsers, which have their own list of
 * trusted CAs.
 */
/// <reference types="node" />
import type { ClientRequest, IncomingMessage } from "node:http";
import { NotSent } from "./failure.ts";
import { PatinaError } from "./patina-error.ts";

export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/**
 * The client closes idle connections before an agent would, because a write on a closing connection has an unknown
 * outcome.
 */
const IDLE_MS = 4000;
/**
 * The connection timeout for each of a host name's addresses except the last. Node's default of 250 ms is less than a
 * round trip between continents.
 */
const ADDRESS_WITHIN_MS = 1000;
const WITHOUT_BODY = [204, 205, 304];

/** Throws `bad-request` outside Node, and for a text without a certificate. */
export function fetchTrusting(ca: string | Uint8Array): Fetch {
  const pem = typeof ca === "string" ? ca : new TextDecoder().decode(ca);
  if (!pem.includes("-----BEGIN CERTIFICATE-----"))
    throw refused("ca has no certificate", "Pass the content of the cluster's ca.crt, not its path.");
  // Not an import, which a bundler for browsers would try to follow.
  const https = (globalThis as Partial<typeof globalThis>).process?.getBuiltinModule("node:https");
  if (https === undefined) throw refused("ca works only in Node", "Add the CA to the browser's trusted certificates.");
  const agent = new https.Agent({
    ca: pem,
    keepAlive: true,
    timeout: IDLE_MS,
    autoSelectFamilyAttemptTimeout: ADDRESS_WITHIN_MS,
  });
  let lastUsedMs = 0;
  return async (url, init) => {
    if (!/^https:/i.test(url)) return fetch(url, init);
    const { method, signal, body } = init;
    // Close overdue idle connections here, because their timers have not fired if the event loop was blocked.
    if (Date.now() - lastUsedMs > IDLE_MS)
      for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
    lastUsedMs = Date.now();
    // Without a length, Node would send the body of a DELETE as the start of another request.
    const length = typeof body === "string" ? { "content-length": Buffer.byteLength(body) } : {};
    const headers = { ...Object.fromEntries(new Headers(init.headers)), ...length };
    const request = https.request(url, { agent, headers, method, signal: signal ?? undefined }).end(body);
    return responseOf(await answerTo(request), signal);
  };
}

/**
 * Waits for the response. An error before the TLS handshake has finished becomes `NotSent`, so a write can safely be
 * retried. A frozen agent, for example, accepts connections but finishes no handshake.
 */
async function answerTo(request: ClientRequest): Promise<IncomingMessage> {
  let isConnected = false;
  request.once("socket", (socket) => {
    if (request.reusedSocket) return;
    socket.once("secureConnect", () => (isConnected = true));
    // If a signal aborts a response that has arrived but is unread, Node emits an error on the socket. Without a
    // listener, that would crash the process.
    socket.on("error", () => undefined);
  });
  return new Promise((resolve, reject) => {
    request.once("response", resolve).on("error", (error) => {
      reject(isConnected || request.reusedSocket ? error : new NotSent(error.message, { cause: error.cause ?? error }));
    });
  });
}

function responseOf(incoming: IncomingMessage, signal: RequestInit["signal"]): Response {
  const { statusCode: status = 502, headersDistinct } = incoming;
  const headers = Object.entries(headersDistinct).map(([name, values = []]): [string, string] => [name, values.join()]);
  if (WITHOUT_BODY.includes(status)) {
    incoming.resume();
    return new Response(null, { status, headers });
  }
  const chunks: AsyncIterator<Uint8Array, void> = incoming[Symbol.asyncIterator]();
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const chunk = await chunks.next().catch((thrown: unknown) => {
        signal?.throwIfAborted(); // Its reason says more than "aborted".
        throw thrown;
      });
      if (chunk.done === true) controller.close();
      else controller.enqueue(chunk.value);
    },
    cancel: () => void incoming.destroy(),
  });
  return new Response(body, { status, headers });
}

function refused(message: string, hint: string): PatinaError {
  return new PatinaError("bad-request", message, { status: 400, hint });
}
