/**
 * Sets up access control for an agent's HTTP API when the agent starts. Callers authenticate with a _credential_: a
 * token, or a certificate from the certificate authority (CA) of this or another cluster. `Access` creates:
 *
 * 1. The stores of tokens, join tokens (with which new hosts enrol) and revocations. They share one replicated table.
 * 2. The background tasks that warn of expiring credentials, and disconnect revoked hosts.
 * 3. The guard, which checks every incoming request against the stores and the CAs.
 *
 * For example, when a host's revocation is replicated to this agent, the guard starts rejecting its certificate, and
 * the replication driver closes its connections. `Access` also signs this agent's own requests to other agents.
 */
import {
  type AccessPort,
  type Caller,
  closeDistrustedConnections,
  Guard,
  type KeptTokens,
  type StoredToken,
  type TokenRules,
  useIdentity,
} from "@patina/api";
import { AppError, isUpFor, messageOf, type NodeId, type RowWrite } from "@patina/base";
import { clusterFlag } from "@patina/health";
import { authoritiesIn, type Credentials, hostId } from "@patina/security";
import { TOKENS } from "@patina/database";
import {
  everySeconds,
  everySecondsWithoutOverlap,
  isLoopback,
  parseAddress,
  type Stop,
  systemNow,
} from "@patina/system";
import type { AgentMetrics, Logger } from "@patina/telemetry";
import type { AgentDriver } from "../agent-driver.ts";
import type { DaemonConfig } from "../config/config.ts";
import { assertNotSwitching } from "../switch/restore-view.ts";
import { AuthoritiesWatch } from "./authorities-watch.ts";
import { ExpiryWatch } from "./expiry-watch.ts";
import { JoinTokens } from "./join-tokens.ts";
import { MemberIdentity } from "./member-identity.ts";
import { Revocations } from "./revocations.ts";
import { Tokens } from "./tokens.ts";
import { otherPortCheck, ownHostNames } from "./own-addresses.ts";

/** How often the table of tokens is polled. Polling finds revocations that arrived without a `changed` event. */
const CHECK_EVERY_SECONDS = 2;
/**
 * The most revoked hosts that are accepted from one other cluster. The total number of revocations is limited, so
 * another cluster could otherwise leave no room for this cluster's own.
 */
const LEARNED_PER_CLUSTER_MAX = 2000;

export interface AccessParts {
  readonly config: DaemonConfig;
  readonly node: NodeId;
  readonly driver: Pick<
    AgentDriver,
    "database" | "write" | "replica" | "onEvent" | "blockRevokedMembers" | "wasRejectedAsRevoked" | "members"
  >;
  /** This member's certificate, and a way to subscribe to its renewals. Undefined if the cluster uses plaintext. */
  readonly security:
    | { readonly credentials: Credentials; follow(onRenewed: (credentials: Credentials) => void): void }
    | undefined;
  readonly isFinishingWrites: () => boolean;
  readonly metrics: AgentMetrics;
  readonly log: Logger;
}

export class Access implements AccessPort {
  readonly tokens: Tokens;
  readonly joinTokens: JoinTokens;
  /** Warns about credentials that expire soon. */
  readonly endings: ExpiryWatch;
  readonly revocations: Revocations;
  readonly guard: Guard;
  /** The credential id under which this agent's own host would be revoked. */
  readonly #ownHostId: string;
  readonly #stops: Stop[] = [];
  readonly #parts: AccessParts;
  readonly #otherClustersCas: AuthoritiesWatch;
  /** Caches this cluster's parsed CA certificates, together with the PEM text that they were parsed from. */
  #ownCaCache: { readonly ca: string; readonly certificates: ReturnType<typeof authoritiesIn> } | undefined;

  #noteSigning = (): void => undefined;
  /** Resolves with `signOutgoingRequests`. An earlier request would trust no agent's certificate. */
  readonly canCallAgents = new Promise<void>((resolve) => (this.#noteSigning = resolve));
  /** Undoes `signOutgoingRequests`. */
  #releaseIdentity: Stop | undefined;

  private constructor(parts: AccessParts, authorities: AuthoritiesWatch) {
    this.#parts = parts;
    this.#otherClustersCas = authorities;
    const { config, driver, metrics, node } = parts;
    const cluster = config.cluster.name;
    this.#ownHostId = hostId(cluster, node);
    this.revocations = new Revocations(driver.database);
    const rules: TokenRules = {
      cluster,
      // Whether a token with the `operate` permission is valid only if an operator's certificate has signed it.
      needsGrants: config.api.signed_operators,
      authoritiesOf: (name) => (name === cluster ? this.#ownAuthorities() : authorities.of(name)),
      isRevoked: (id) => this.revocations.has(id),
      wallMs: () => systemNow().wallMs,
    };

    const commit = async (rows: readonly RowWrite[]): Promise<void> => {
      assertNotSwitching(driver.replica, parts.isFinishingWrites());
      return this.#commit(rows);
    };
    const tokenTable = { database: driver.database, rules, commit };
    this.joinTokens = new JoinTokens(tokenTable);
    this.tokens = new Tokens({
      ...tokenTable,
      revocations: this.revocations,
      commitRevocation: async (rows) => this.#commit(rows),
      host: { id: this.#ownHostId, name: node.slice(0, 8) },
      isJoinToken: (id) => this.joinTokens.list().some((it) => it.id === id),
    });
    this.endings = new ExpiryWatch({
      ...tokenTable,
      tokens: this.tokens,
      joinTokens: this.joinTokens,
      liveMemberCount: () => driver.members().filter(({ state }) => isUpFor("work", state)).length,
    });

    // These keep the stores and the connections up to date in the background.
    this.#updateExpiryWarningsRegularly();
    this.#disconnectRevokedHosts();
    this.#reloadWhenTableChanges();
    this.#saveMissingRevocationsRegularly();

    this.guard = this.#createGuard(rules);
    metrics.addUnfitCallersGauge(() => this.unfit.list().length);
  }

  /** Throws `config-invalid` if access is enforced in a plaintext cluster, whose members could not authenticate. */
  static async open(parts: AccessParts): Promise<Access> {
    const { security, config, log } = parts;
    assertAccessEnforceable(config, security !== undefined);
    return new Access(parts, await AuthoritiesWatch.open(config.api.authorities, log));
  }

  /** The callers that were admitted under `api.access = "report"`, but that `enforce` would reject. */
  get unfit(): Guard["unfit"] {
    return this.guard.unfit;
  }

  /** A warning (`open-api`) for `patina status`: other clusters' CAs are unreadable, or anyone can call the API. */
  get fault(): string | undefined {
    const { access = "open", address, local } = this.#parts.config.api;
    if (this.#otherClustersCas.fault !== undefined)
      return `members of other clusters are refused: ${this.#otherClustersCas.fault}`;
    if (access !== "open" || isLoopback(parseAddress(address).host)) return undefined;
    const place = local === undefined ? "" : ` (api.local is separate)`;
    return `every host that reaches ${address} can change data and settings${place}: set api.access = "enforce". See ops/guide/operate/security.md#who-may-call-the-api`;
  }

  /** The error with which requests are rejected once this agent has learned that its own host was revoked. */
  get ownHostRevokedError(): AppError | undefined {
    if (!this.revocations.has(this.#ownHostId)) return undefined;
    const { node, config } = this.#parts;
    // This error code makes commands and routers fail over to another agent.
    return new AppError(
      "agent-unreachable",
      `the host of ${config.worker ?? `node ${node}`} was revoked, so its agent no longer serves requests`,
      {
        hint: "Stop its agent. To use that host again, delete its data directory and join it as a new host.",
      },
    );
  }

  /** Revokes a credential and the tokens that it has issued, except those in `kept`. Returns the revoked tokens. */
  async revoke(id: string, by: Caller, kept?: KeptTokens): Promise<readonly StoredToken[]> {
    return this.tokens.revokeCredential(id, by, kept);
  }

  /** Records the hosts that another cluster has revoked. Throws `too-many` if that cluster exceeds its limit. */
  async learnRevoked(cluster: string, nodes: readonly string[], by: string): Promise<void> {
    if (new Set([...this.revocations.hostsOf(cluster), ...nodes]).size > LEARNED_PER_CLUSTER_MAX) {
      throw new AppError(
        "too-many",
        `other clusters accept at most ${LEARNED_PER_CLUSTER_MAX} revoked hosts of ${cluster}`,
        {
          hint: `Run \`patina revoke\` with an identity of each cluster, or replace the CA: \`patina fleet rotate ${clusterFlag(cluster)}\`.`,
        },
      );
    }
    const rows = this.revocations.rowsToRevoke(
      nodes.map((node) => hostId(cluster, node)),
      by,
    );
    if (rows.length > 0) await this.#commit(rows);
  }

  /** Makes this process sign its later requests with the member's certificate, and check the agents that it calls. */
  signOutgoingRequests(): void {
    const { security } = this.#parts;
    this.#noteSigning();
    if (security === undefined || this.#releaseIdentity !== undefined) return;
    const otherClustersCas = (): string => this.#otherClustersCas.pemBundle;
    const isRevoked = (id: string): boolean => this.revocations.has(id);
    this.#releaseIdentity = useIdentity(new MemberIdentity(() => security.credentials, otherClustersCas, isRevoked));
    this.revocations.onNewRevocations(closeDistrustedConnections);
    // Connections also have to close when their CA is removed.
    this.#stops.push(everySeconds(CHECK_EVERY_SECONDS, closeDistrustedConnections));
  }

  close(): void {
    this.#releaseIdentity?.();
    this.#otherClustersCas.close();
    for (const stop of this.#stops) stop();
  }

  #updateExpiryWarningsRegularly(): void {
    const onError = (err: unknown): void =>
      this.#parts.log.debug({ err }, "cannot record which credentials are in use");
    const update = async (): Promise<void> => this.endings.update().catch(onError);
    this.#stops.push(everySecondsWithoutOverlap(CHECK_EVERY_SECONDS, update));
  }

  /** Disconnects the hosts that are revoked now, and again whenever revocations are added. */
  #disconnectRevokedHosts(): void {
    const { config, driver } = this.#parts;
    const { revocations } = this;
    const blockRevoked = (): void => driver.blockRevokedMembers(revocations.hostsOf(config.cluster.name));
    revocations.onNewRevocations(blockRevoked);
    blockRevoked();
  }

  #reloadWhenTableChanges(): void {
    this.#parts.driver.onEvent((event) => {
      if (event.kind !== "changed" || !event.rows.some(({ table }) => table === TOKENS.table)) return;
      this.tokens.invalidate();
      this.endings.invalidate();
      this.revocations.reload();
    });
  }

  /**
   * Writes the revocations that this agent knows of, but that its table lacks. There are two cases:
   * - A row has disappeared, although revocations are permanent.
   * - This host itself was revoked. Peers no longer replicate to it, so it learns that only when one rejects it.
   */
  #saveMissingRevocationsRegularly(): void {
    const { driver, log } = this.#parts;
    const writeMissing = async (): Promise<void> => {
      const lostRows = this.revocations.findMissingRows();
      const ownRevocation = driver.wasRejectedAsRevoked
        ? this.revocations.rowsToRevoke([this.#ownHostId], "a peer")
        : [];
      const missing = [...lostRows, ...ownRevocation];
      if (missing.length > 0) await this.#commit(missing);
    };
    const onError = (thrown: unknown): void => log.warn({ error: messageOf(thrown) }, "cannot save the revocations");
    this.#stops.push(everySeconds(CHECK_EVERY_SECONDS, () => void writeMissing().catch(onError)));
  }

  #createGuard(rules: TokenRules): Guard {
    const { config, metrics, log } = this.#parts;
    return new Guard({
      ...rules,
      mode: config.api.access ?? "open",
      shutOut: () => this.ownHostRevokedError,
      names: ownHostNames(config),
      // A request that was signed for another port of this host may have been meant for a second agent here.
      isNeighbour: otherPortCheck(config.api),
      tokenOf: (id) => this.tokens.find(id),
      onUsed: (used) => this.endings.noteUse(used),
      now: systemNow,
      onRefused: (code) => metrics.onApiRefused(code),
      onUnfit: (caller) => log.warn(caller, "a caller of the API would be rejected if api.access were enforce"),
      onOperated: (operated) => log.info({ audit: operated }, "a request that needs the operate permission"),
    });
  }

  async #commit(rows: readonly RowWrite[]): Promise<void> {
    const outcome = await this.#parts.driver.write({ kind: "rows", rows });
    if (!outcome.ok) throw outcome.error;
  }

  #ownAuthorities(): ReturnType<typeof authoritiesIn> {
    const { ca } = this.#parts.security?.credentials ?? {};
    if (ca === undefined) return [];
    if (this.#ownCaCache?.ca !== ca) this.#ownCaCache = { ca, certificates: authoritiesIn({ ca }) };
    return this.#ownCaCache.certificates;
  }
}

/** Throws `config-invalid` if the API is to reject unknown callers, although the members have no certificates. */
function assertAccessEnforceable({ api }: DaemonConfig, hasCertificates: boolean): void {
  if (hasCertificates || api.access !== "enforce") return;
  throw new AppError("config-invalid", "api.access: members without certificates cannot prove who they are", {
    hint: 'Set [gossip.tls] and gossip.keyring, or set api.access = "open" where something else protects the network.',
  });
}
