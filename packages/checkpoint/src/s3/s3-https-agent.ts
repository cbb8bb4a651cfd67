/**
 * The HTTP agent (Node's connection pool, not a Patina agent) for the S3 client's HTTPS connections. Like other
 * programs on the host, it uses the proxy in `HTTPS_PROXY`, and trusts the host's CAs. It chooses the proxy for each
 * request, because the SDK also contacts other servers to get a role's credentials.
 */
import type { Agent as HttpAgent, ClientRequest } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import type { Socket } from "node:net";
import { messageOf } from "@patina/base";
import { forFirstRequest, hostCaContext, hostSettings } from "@patina/system";
import { Agent, type AgentConnectOpts } from "agent-base";
import { HttpsProxyAgent } from "https-proxy-agent";
import { proxyFor } from "./proxy-choice.ts";
import { ProxyRefusedError, ProxyUnreachableError } from "./request-errors.ts";
import type { S3Limits } from "./s3-limits.ts";

const DIRECT = "direct";

export class S3HttpsAgent extends Agent {
  readonly #limits: S3Limits;
  /** One connection pool for each proxy URL, and one under `DIRECT`. */
  readonly #pools = new Map<string, HttpAgent>();

  constructor(limits: S3Limits) {
    super({ keepAlive: true });
    this.#limits = limits;
  }

  override connect(_request: ClientRequest, options: AgentConnectOpts): HttpAgent {
    const proxy = proxyFor(options.host ?? "", options.port, hostSettings());
    const key = proxy?.href ?? DIRECT;
    const pool = this.#pools.get(key) ?? this.#open(proxy);
    this.#pools.set(key, pool);
    return pool;
  }

  override destroy(): void {
    for (const pool of this.#pools.values()) pool.destroy();
    super.destroy();
  }

  #open(proxy: URL | undefined): HttpAgent {
    const { concurrency, connectMs } = this.#limits;
    const options = { keepAlive: true, maxSockets: concurrency, secureContext: hostCaContext() };
    // The SDK's own timeout fails the request, but would leave the connection to an unresponsive proxy open.
    return proxy === undefined
      ? new HttpsAgent(options)
      : new ProxyTunnelAgent(proxy, { ...options, timeout: connectMs });
  }
}

/**
 * Reports a proxy's errors as such. The library passes a proxy's 403 on as the server's response, which would be blamed
 * on the store's credentials.
 */
class ProxyTunnelAgent extends HttpsProxyAgent<string> {
  override async connect(request: ClientRequest, options: AgentConnectOpts): Promise<Socket> {
    const { host: proxy } = this.proxy; // Messages name only the host, because the URL may contain a password.
    let status = 0;
    // The library emits this event with the proxy's response to CONNECT, before `super.connect` resolves.
    request.once("proxyConnect", ({ statusCode }: { statusCode: number }) => (status = statusCode));
    const secured = { ...options, secureContext: hostCaContext() };
    const socket = await super.connect(request, secured).catch((thrown: unknown) => {
      throw new ProxyUnreachableError(`${proxy}: ${messageOf(thrown)}`);
    });
    if (status === 200) return forFirstRequest(socket);
    socket.destroy();
    const answer = `${proxy} answers ${status} for ${options.host}:${options.port}`;
    throw status >= 500 ? new ProxyUnreachableError(answer) : new ProxyRefusedError(answer);
  }
}
