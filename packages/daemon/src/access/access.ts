/** Who may call this agent's HTTP API: the guard with its sources, and how this agent calls others. */
import { hostname } from "node:os";
import { type AccessPort, Guard, nameIn, useIdentity } from "@patina/api";
import { AppError } from "@patina/base";
import { authoritiesIn, type Credentials } from "@patina/security";
import { TOKENS } from "@patina/store";
import { isLoopback, parseAddress, systemNow } from "@patina/system";
import type { AgentMetrics, Logger } from "@patina/telemetry";
import type { AgentDriver } from "../agent-driver.js";
import type { DaemonConfig } from "../config/config.js";
import { AuthoritiesWatch } from "./authorities-watch.js";
import { MemberIdentity } from "./member-identity.js";
import { Tokens } from "./tokens.js";

export interface AccessParts {
  readonly config: DaemonConfig;
  readonly driver: Pick<AgentDriver, "store" | "write" | "onEvent">;
  /** This member's certificate; undefined for plaintext. */
  readonly security:
    | { readonly credentials: Credentials; follow(onRenewed: (credentials: Credentials) => void): void }
    | undefined;
  readonly metrics: AgentMetrics;
  readonly log: Logger;
}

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
    driver.onEvent((event) => {
      if (event.kind === "changed" && event.rows.some(({ table }) => table === TOKENS.table)) this.tokens.outdate();
    });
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

  /** From now on, requests of this process carry the member's certificate. */
  identifyRequests(): void {
    const { security } = this.#parts;
    if (security === undefined) return;
    const others = (): string => this.#authorities.texts;
    this.#release = useIdentity(new MemberIdentity(() => security.credentials, others));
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
