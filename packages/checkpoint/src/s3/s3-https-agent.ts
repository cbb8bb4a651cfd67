/**
 * The HTTP agent (Node's connection pool, not a Patina agent) for the S3 client's HTTPS connections. Like other
 * programs on the host, it uses the proxy in `HTTPS_PROXY`, and trusts the host's CAs. It chooses the proxy for each
 * connection, because the SDK also contacts other servers to get a role's credentials.
 *
 * Node's own option `proxyEnv` would apply one proxy to all servers, and check an `https://` proxy's certificate
 * without the host's CAs.
 */
import { once } from "node:events";
import { type IncomingMessage, request as plainRequest } from "node:http";
import { Agent, type RequestOptions, request as secureRequest } from "node:https";
import { isIP, isIPv6, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { ConnectionOptions } from "node:tls";
import { callbackify } from "node:util";
import { messageOf } from "@patina/base";
import { forFirstRequest, hostCaContext, hostSettings } from "@patina/system";
import { proxyFor } from "./proxy-choice.ts";
import { ProxyRefusedError, ProxyUnreachableError } from "./request-errors.ts";
import type { S3Limits } from "./s3-limits.ts";

export class S3HttpsAgent extends Agent {
  readonly #connectMs: number;

  constructor({ concurrency, connectMs }: S3Limits) {
    super({ keepAlive: true, maxSockets: concurrency });
    this.#connectMs = connectMs;
  }

  override createConnection(
    options: RequestOptions,
    done: (error: Error | null, socket: Duplex) => void,
  ): Duplex | undefined {
    const [host, port] = [options.host ?? "", Number(options.port)];
    const secure = (over: ConnectionOptions): Socket =>
      super.createConnection({ ...options, ...over, secureContext: hostCaContext() } as RequestOptions) as Socket;
    const proxy = proxyFor(host, port, hostSettings());
    if (proxy === undefined) return secure({});
    const target = `${isIPv6(host) ? `[${host}]` : host}:${port}`;
    const tunnel = async (): Promise<Socket> =>
      forFirstRequest(secure({ socket: await openTunnel(proxy, target, this.#connectMs) }));
    callbackify(tunnel)(done);
    return undefined;
  }
}

/** Asks the proxy for a connection to `target`. Messages name only the proxy's host, because its URL may contain a password. */
async function openTunnel(proxy: URL, target: string, withinMs: number): Promise<Socket> {
  const login = `${decodeURIComponent(proxy.username)}:${decodeURIComponent(proxy.password)}`;
  const authorization =
    login === ":" ? {} : { "proxy-authorization": `Basic ${Buffer.from(login).toString("base64")}` };
  const options = {
    method: "CONNECT",
    path: target,
    headers: { host: target, connection: "keep-alive", ...authorization },
    agent: false,
    // RFC 9110 says to ignore the headers about a body in this answer. The strict parser would refuse a conflict among them.
    insecureHTTPParser: true,
    secureContext: hostCaContext(),
    // Without this, Node would check the proxy's certificate against the header `host`, which names the store.
    servername: isIP(proxy.hostname.replace(/^\[|\]$/g, "")) === 0 ? proxy.hostname : "",
    // The SDK's own timeout fails the request, but would leave the connection to an unresponsive proxy open.
    timeout: withinMs,
  };
  const request = (proxy.protocol === "https:" ? secureRequest : plainRequest)(proxy.origin, options).end();
  const giveUp = (): void => void request.destroy(new Error(`no answer within ${withinMs} ms`));
  request.once("timeout", giveUp);
  const [{ statusCode = 0 }, socket] = (await once(request, "connect").catch((thrown: unknown) => {
    throw new ProxyUnreachableError(`${proxy.host}: ${messageOf(thrown)}`);
  })) as [IncomingMessage, Socket];
  request.off("timeout", giveUp);
  if (statusCode === 200) return socket.setTimeout(0);
  socket.destroy();
  const answer = `${proxy.host} answers ${statusCode} for ${target}`;
  throw statusCode >= 500 ? new ProxyUnreachableError(answer) : new ProxyRefusedError(answer);
}
