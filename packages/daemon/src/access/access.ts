/** Who may call this agent's HTTP API: the guard with its sources, and the listeners. */
import { rmSync } from "node:fs";
import { chmod } from "node:fs/promises";
import { connect } from "node:net";
import { hostname } from "node:os";
import {
  type AccessPort,
  type Certificate,
  type ExtraHandlers,
  Guard,
  type HttpServer,
  nameIn,
  serveApi,
  useIdentity,
} from "@patina/api";
import { AppError } from "@patina/base";
import { authoritiesIn, type Credentials } from "@patina/security";
import { isLoopback, listenError, parseAddress, systemNow } from "@patina/system";
import type { AgentMetrics, Logger } from "@patina/telemetry";
import type { Hono } from "hono";
import type { AgentDriver } from "../agent-driver.js";
import type { DaemonConfig } from "../config/config.js";
import { AuthoritiesWatch } from "./authorities-watch.js";
import { MemberIdentity } from "./member-identity.js";
import { Tokens } from "./tokens.js";

export interface AccessParts {
  readonly config: DaemonConfig;
  readonly driver: Pick<AgentDriver, "store" | "write">;
  /** This member's certificate; undefined for plaintext. */
  readonly security:
    | { readonly credentials: Credentials; follow(onRenewed: (credentials: Credentials) => void): void }
    | undefined;
  readonly metrics: AgentMetrics;
  readonly log: Logger;
}

const UNIX = "unix:";

export class Access implements AccessPort {
  readonly tokens: Tokens;
  readonly guard: Guard;
  readonly #parts: AccessParts;
  readonly #authorities: AuthoritiesWatch;
  #own: { readonly ca: string; readonly certificates: ReturnType<typeof authoritiesIn> } | undefined;

  #release = (): void => undefined;

  private constructor(parts: AccessParts, authorities: AuthoritiesWatch) {
    this.#parts = parts;
    this.#authorities = authorities;
    const { config, driver, metrics, log } = parts;
    const { access = "open" } = config.api;
    this.tokens = new Tokens(driver.store, async (write) => driver.write(write));
    this.guard = new Guard({
      mode: access,
      names: namesOf(config),
      tokenOf: (id) => this.tokens.find(id),
      authoritiesOf: (cluster) => (cluster === config.cluster.name ? this.#ownAuthorities() : authorities.of(cluster)),
      now: systemNow,
      wallMs: () => systemNow().wallMs,
      onRefused: (code) => metrics.onApiRefused(code),
      onUnfit: (caller) => log.warn(caller, "a caller of the API would be refused if api.access were enforce"),
      onOperated: (operated) => log.info({ audit: operated }, "a request that needs the right operate"),
    });
    metrics.watchUnfitCallers(() => this.unfit.list().length);
  }

  /** Throws `config-invalid` if members could not prove who they are. */
  static async open(parts: AccessParts): Promise<Access> {
    const { security, config, log } = parts;
    const { api } = config;
    if (security === undefined && api.access === "enforce") {
      throw new AppError("config-invalid", "api.access: members without certificates cannot prove who they are", {
        hint: "Set [gossip.tls] and gossip.keyring, or leave api.access out where something else protects the network.",
      });
    }
    return new Access(parts, await AuthoritiesWatch.open(api.authorities, log));
  }

  get unfit(): Guard["unfit"] {
    return this.guard.unfit;
  }

  /** What an operator should know, in words. */
  get fault(): string | undefined {
    const { access = "open", address, local } = this.#parts.config.api;
    if (this.#authorities.fault !== undefined)
      return `members of other clusters are refused: ${this.#authorities.fault}`;
    if (access !== "open" || isLoopback(parseAddress(address).host)) return undefined;
    const place = local === undefined ? "" : ` (api.local is separate)`;
    return `every host that reaches ${address} can change data and settings${place}: set api.access, see ops/guide/security.md`;
  }

  /** Serves the app at `api.address` and `api.local`. Throws `port-in-use` and `config-invalid`. */
  async serve(app: Hono, handlers: ExtraHandlers = {}): Promise<HttpServer[]> {
    const { config, security } = this.#parts;
    const { address, anonymous, local } = config.api;
    if (security !== undefined) {
      const others = (): string => this.#authorities.texts;
      this.#release = useIdentity(new MemberIdentity(() => security.credentials, others));
    }
    const credentials = this.#parts.security?.credentials;
    const certificate = credentials === undefined ? undefined : certificateOf(credentials);
    const level = anonymous === "none" ? undefined : anonymous;
    const common = { ...handlers, guard: this.guard };
    const main = await listen(address, () =>
      serveApi(app, parseAddress(address), { ...common, certificate, anonymous: level }),
    );
    if (local === undefined) return [main];
    try {
      return [main, await serveLocally(app, local.address, { ...common, anonymous: local.right })];
    } catch (thrown) {
      await main.close();
      throw thrown;
    }
  }

  /** Serves another API at its own address, with this member's certificate. The app has to ask the guard itself. */
  async serveBeside(app: Hono, address: string): Promise<HttpServer> {
    const { security } = this.#parts;
    const certificate = security && certificateOf(security.credentials);
    const server = await listen(address, () => serveApi(app, parseAddress(address), { certificate }));
    security?.follow((credentials) => server.renew(certificateOf(credentials)));
    return server;
  }

  close(): void {
    this.#release();
    this.#authorities.close();
  }

  #ownAuthorities(): ReturnType<typeof authoritiesIn> {
    const { ca } = this.#parts.security?.credentials ?? {};
    if (ca === undefined) return [];
    if (this.#own?.ca !== ca) this.#own = { ca, certificates: authoritiesIn({ ca }) };
    return this.#own.certificates;
  }
}

function namesOf({ api, gossip }: DaemonConfig): ReadonlySet<string> {
  const advertised = api.advertise === undefined ? [] : [new URL(api.advertise).host];
  const hosts = [...advertised, api.address, gossip.advertise, hostname(), ...api.hosts];
  return new Set(hosts.flatMap((host) => nameIn(host) ?? []));
}

/** The certificate with which HTTPS is served. */
export function certificateOf({ certificate, key, ca }: Credentials): Certificate {
  return { cert: certificate, key, ca };
}

async function serveLocally(app: Hono, address: string, extra: ExtraHandlers): Promise<HttpServer> {
  if (!address.startsWith(UNIX)) return listen(address, () => serveApi(app, parseAddress(address), extra));
  const path = address.slice(UNIX.length);
  if (!(await isAnswered(path))) rmSync(path, { force: true }); // A killed agent leaves its socket behind.
  const server = await listen(address, () => serveApi(app, { path }, extra));
  await chmod(path, 0o660);
  return server;
}

export async function isAnswered(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    const end = (isThere: boolean): void => {
      socket.destroy();
      resolve(isThere);
    };
    socket.once("connect", () => end(true)).once("error", () => end(false));
  });
}

async function listen(address: string, serve: () => Promise<HttpServer>): Promise<HttpServer> {
  try {
    return await serve();
  } catch (thrown) {
    throw listenError(thrown as NodeJS.ErrnoException, "the API", address);
  }
}
