/**
 * Opens the HTTPS connections of the S3 client as other programs of the host do: through its proxy, and with its authorities. The choice is
 * made for each request, since the SDK asks other servers for the credentials of a role.
 */
import type { Agent as HttpAgent, ClientRequest } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import type { Socket } from "node:net";
import { messageOf } from "@patina/base";
import { hostAuthorities, hostSettings } from "@patina/system";
import { Agent, type AgentConnectOpts } from "agent-base";
import { HttpsProxyAgent } from "https-proxy-agent";
import { proxyFor } from "./proxy-choice.js";
import { ProxyRefusedError, ProxyUnreachableError } from "./s3-error.js";
import type { S3Limits } from "./s3-limits.js";

const DIRECT = "direct";

export class StoreAgent extends Agent {
  readonly #limits: S3Limits;
  /** By the proxy's URL, the agents that keep the connections. */
  readonly #ways = new Map<string, HttpAgent>();

  constructor(limits: S3Limits) {
    super({ keepAlive: true });
    this.#limits = limits;
  }

  override connect(_request: ClientRequest, options: AgentConnectOpts): HttpAgent {
    const proxy = proxyFor(options.host ?? "", options.port, hostSettings());
    const key = proxy?.href ?? DIRECT;
    const way = this.#ways.get(key) ?? this.#open(proxy);
    this.#ways.set(key, way);
    return way;
  }

  override destroy(): void {
    for (const way of this.#ways.values()) way.destroy();
    super.destroy();
  }

  #open(proxy: URL | undefined): HttpAgent {
    const { concurrency, connectMs } = this.#limits;
    const options = { keepAlive: true, maxSockets: concurrency, secureContext: hostAuthorities() };
    // The SDK's own limit ends the request, but would leave the connection to a silent proxy open.
    return proxy === undefined ? new HttpsAgent(options) : new Tunnels(proxy, { ...options, timeout: connectMs });
  }
}

/** The library hands a proxy's refusal on as the server's answer, which would blame the store's credentials. */
class Tunnels extends HttpsProxyAgent<string> {
  override async connect(request: ClientRequest, options: AgentConnectOpts): Promise<Socket> {
    const { host: proxy } = this.proxy; // The whole URL may have a password.
    let status = 0;
    request.once("proxyConnect", ({ statusCode }: { statusCode: number }) => (status = statusCode));
    const secured = { ...options, secureContext: hostAuthorities() };
    const socket = await super.connect(request, secured).catch((thrown: unknown) => {
      throw new ProxyUnreachableError(`${proxy}: ${messageOf(thrown)}`);
    });
    if (status === 200) return socket;
    socket.destroy();
    const answer = `${proxy} answers ${status} for ${options.host}:${options.port}`;
    throw status >= 500 ? new ProxyUnreachableError(answer) : new ProxyRefusedError(answer);
  }
}
