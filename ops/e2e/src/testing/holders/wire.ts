/** Sends one request in each protocol that an agent speaks. These clients can put any text into a credential's field. */
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { type IncomingMessage, request as requestPlainly } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { request as requestSecurely } from "node:https";
import { connect } from "node:net";
import { messageOf } from "@patina/base";
import { OPERATION_HEADER } from "@patina/contract";
import type { KeyPair } from "@patina/security";
import pg from "pg";
import { WebSocket } from "ws";
import { PATIENCE_MS } from "./site.ts";

export interface Reply {
  /** `failed` means that the caller was admitted, but that its request did not succeed. */
  readonly outcome: "refused" | "failed" | "done";
  readonly text: string;
}

export interface Call {
  /** `HOST:PORT`, or the path of a Unix socket. */
  readonly address: string;
  readonly method: string;
  readonly path: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** If set, the call uses TLS, with the given certificate if there is one. */
  readonly tls?: Partial<KeyPair> | undefined;
  /** An endless response is read until it matches this. */
  readonly upTo?: RegExp | undefined;
}

/** An agent answers 429 instead once it has refused many requests from one address. */
const REFUSALS = new Set([401, 403, 429]);
/** The same in gRPC: unauthenticated, permission denied, and resource exhausted. */
const GRPC_REFUSALS = new Set(["16", "7", "8"]);
const ENDPOINTS_TYPE = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment";

const tlsOptions = ({ tls }: Call): object => ({ cert: tls?.certificate, key: tls?.key, rejectUnauthorized: false });
const deadline = (): { signal: AbortSignal } => ({ signal: AbortSignal.timeout(PATIENCE_MS) });

function outcomeOf({ statusCode = 0 }: IncomingMessage): Reply["outcome"] {
  if (REFUSALS.has(statusCode)) return "refused";
  return statusCode < 400 ? "done" : "failed";
}

export async function overHttp(call: Call): Promise<Reply> {
  const { address, method, path, body, tls, upTo } = call;
  const [host, port] = address.split(":");
  const place = address.startsWith("/") ? { socketPath: address } : { host, port };
  const content = body === "" ? {} : { "content-type": "application/json", "content-length": Buffer.byteLength(body) };
  // Commands that report their own events send an operation's id. That must not keep the agent from recording one.
  const headers = { [OPERATION_HEADER]: "id=1", ...content, ...call.headers };
  const request = tls === undefined ? requestPlainly : requestSecurely;
  const sent = request({ ...place, method, path, headers, ...tlsOptions(call), ...deadline() });
  const response = await new Promise<IncomingMessage | undefined>((resolve, reject) => {
    // The agent may have closed an idle connection just as it was reused.
    sent.on("error", (error) => (sent.reusedSocket ? resolve(undefined) : reject(error)));
    sent.on("response", resolve).end(body);
  });
  if (response === undefined) return overHttp(call);
  const outcome = outcomeOf(response);
  let text = "";
  for await (const chunk of response) {
    text += String(chunk);
    if (outcome === "done" && upTo?.test(text) === true) break;
  }
  return { outcome, text };
}

/** The gossip port refuses most certificates by ending the handshake. */
function isRefusedHandshake(error: unknown): boolean {
  return error instanceof Error && "code" in error && /^(ECONNRESET|EPIPE|ERR_SSL_)/.test(String(error.code));
}

/** A plain request to the gossip port, which either answers it or refuses the caller. */
export async function overGossipPort(call: Call): Promise<Reply> {
  const reply = await overHttp(call).catch((error: unknown) => {
    if (!isRefusedHandshake(error)) throw error;
  });
  return reply?.outcome === "done" ? reply : { outcome: "refused", text: "" };
}

/** Sends the body, and reads the messages. Without a body, it only opens the socket. */
export async function overWebSocket(call: Call): Promise<Reply> {
  const { address, path, body, headers = {}, tls, upTo } = call;
  const origin = address.startsWith("/") ? `ws+unix:${address}:` : `${tls === undefined ? "ws" : "wss"}://${address}`;
  const socket = new WebSocket(origin + path, { headers, ...tlsOptions(call) });
  let text = "";
  return new Promise<Reply>((resolve, reject) => {
    setTimeout(() => reject(new Error(`no complete answer: ${text}`)), PATIENCE_MS).unref();
    socket.on("unexpected-response", () => resolve({ outcome: "refused", text }));
    socket.on("error", (error: NodeJS.ErrnoException) =>
      isRefusedHandshake(error) ? resolve({ outcome: "refused", text }) : reject(error),
    );
    socket.on("open", () => (body === "" ? resolve({ outcome: "done", text }) : socket.send(body)));
    socket.on("message", (data: Buffer) => {
      text += data.toString();
      if (text.includes("right-missing")) resolve({ outcome: "refused", text });
      else if (upTo?.test(text) === true) resolve({ outcome: "done", text });
    });
    socket.on("close", () => resolve({ outcome: "failed", text }));
  }).finally(() => socket.terminate());
}

/** Asks for the endpoints of the apps that the body names. */
export async function overXds(call: Call): Promise<Reply> {
  const { address, path, body, headers, tls } = call;
  const field = (number: number, text: string): number[] => [(number << 3) | 2, text.length, ...Buffer.from(text)];
  const message = [...body.split(" ").flatMap((app) => field(3, app)), ...field(4, ENDPOINTS_TYPE)];
  const session = connectHttp2(`${tls === undefined ? "http" : "https"}://${address}`, tlsOptions(call));
  return new Promise<Reply>((resolve, reject) => {
    const grpc = { ":method": "POST", ":path": path, "content-type": "application/grpc", te: "trailers" };
    const stream = session.on("error", reject).request({ ...grpc, ...headers }, deadline());
    const onHeaders = ({ "grpc-status": status, "grpc-message": text }: Record<string, unknown>): void => {
      if (typeof status === "string")
        resolve({ outcome: GRPC_REFUSALS.has(status) ? "refused" : "failed", text: String(text) });
    };
    stream.on("error", reject).on("response", onHeaders).on("trailers", onHeaders);
    stream.on("data", (data) => resolve({ outcome: "done", text: data.toString() }));
    stream.write(Buffer.from([0, 0, 0, 0, message.length, ...message]));
  }).finally(() => session.destroy());
}

/** Runs the body as SQL. The `authorization` header supplies the password. */
export async function overPostgres(call: Call): Promise<Reply> {
  const [host, port] = call.address.split(":");
  const password = call.headers?.["authorization"]?.replace(/^Bearer /, "") ?? "none";
  const ssl = call.tls === undefined ? false : tlsOptions(call);
  const client = new pg.Client({ host, port: Number(port), user: "u", password, ssl }).on("error", () => undefined);
  try {
    await client.connect();
    return { outcome: "done", text: JSON.stringify((await client.query(call.body)).rows) };
  } catch (thrown) {
    if (!(thrown instanceof pg.DatabaseError)) throw thrown;
    // These codes stand for a failed login, a missing privilege and too many attempts.
    const isRefused = /^(28|42501|53)/.test(thrown.code ?? "");
    return { outcome: isRefused ? "refused" : "failed", text: `${thrown.code} ${messageOf(thrown)}` };
  } finally {
    await client.end();
  }
}

export async function overDns({ address, body }: Call): Promise<Reply> {
  const resolver = new Resolver();
  resolver.setServers([address]);
  return { outcome: "done", text: (await resolver.resolve4(body)).join() };
}

export async function overAdminSocket({ address, body }: Call): Promise<Reply> {
  const socket = connect(address);
  socket.write(Buffer.from([0, 0, 0, body.length, ...Buffer.from(body)]));
  const [data] = (await once(socket, "data", deadline()).finally(() => socket.destroy())) as [Buffer];
  return { outcome: "done", text: data.toString() };
}
