/**
 * Detects that this host is shut out of its cluster, which means that it was revoked or that its CA was replaced. The
 * members reject such a host's connections, so it may only be able to learn this from the object store. On all other
 * hosts, the watch writes a notice to the store for each revoked host.
 */
import { AppError } from "@patina/base";
import {
  authoritiesOf,
  type Claimant,
  hasRevocationNotice,
  type ObjectStore,
  postRevocationNotices,
  readSpare,
} from "@patina/checkpoint";
import { HOST_REVOCATIONS, type ReplicatedDatabase, TOKENS } from "@patina/database";
import { everySecondsWithoutOverlap, type Stop } from "@patina/system";
import { revocationTimesByNode, revokedHostsIn } from "./restoring/trust.ts";

export interface ShutOutWatchOptions {
  readonly objects: ObjectStore;
  readonly database: Pick<ReplicatedDatabase, "cluster" | "read" | "tableDigests">;
  readonly nodeId: string;
  /** How this agent identifies itself to the store. Its `issuer` is the CA that issued the agent's certificate. */
  readonly claimant: () => Claimant;
  /** Whether no other member is responding. */
  readonly isAlone: () => boolean;
  readonly onFailed: (error: unknown) => void;
}

const TICK_SECONDS = 5;
/**
 * A host that is shut out loses its peers, so a lone agent asks the store every 30 seconds, and others only every hour.
 */
const ASK_EVERY_TICKS = { alone: 6, amongMembers: 720 } as const;

export function revokedNodesIn(database: Pick<ReplicatedDatabase, "cluster" | "read">): string[] {
  return [...revocationTimesByNode(revokedHostsIn(database.read(HOST_REVOCATIONS), database.cluster.name)).keys()];
}

export class ShutOutWatch {
  readonly #options: ShutOutWatchOptions;
  readonly close: Stop;
  #ticks = 0;
  #fault: string | undefined;
  /** Revocations are rows of the tokens table, so there are no new ones while the table has this hash. */
  #checkedTokensDigest: string | undefined;
  #knownRevokedCount = 0;

  constructor(options: ShutOutWatchOptions) {
    this.#options = options;
    const tick = async (): Promise<void> => this.#tick().catch(options.onFailed);
    this.close = everySecondsWithoutOverlap(TICK_SECONDS, tick);
    void tick();
  }

  /** The message for `patina status` if this host is shut out, and otherwise undefined. */
  get fault(): string | undefined {
    return this.#fault;
  }

  /**
   * The reason why the agent is not ready, if it is shut out and alone. Agents that still reach each other stay ready,
   * so that one host with wrong certificate files cannot take a whole cluster out of service.
   */
  get whyUnready(): AppError | undefined {
    if (this.#fault === undefined || !this.#options.isAlone()) return undefined;
    return new AppError("agent-unreachable", this.#fault, {
      hint: "See ops/guide/operate/keys.md#revoking-a-credential.",
    });
  }

  async #tick(): Promise<void> {
    const tick = this.#ticks++;
    const askEveryTicks = this.#options.isAlone() ? ASK_EVERY_TICKS.alone : ASK_EVERY_TICKS.amongMembers;
    const isDue = tick % askEveryTicks === 0;
    // A host that is already shut out asks at every tick, so that the fault clears soon after a repair.
    if (isDue || this.#fault !== undefined) this.#fault = await this.#readWhyShutOut();
    if (this.#fault === undefined) await this.#writeRevocationNotices();
  }

  /** Asks the store whether this host is shut out. Returns the message for `patina status` if it is. */
  async #readWhyShutOut(): Promise<string | undefined> {
    const { objects, database, nodeId, claimant } = this.#options;
    const { issuer = "" } = claimant();
    // The store's backup copy of its records, in case the originals are lost.
    const spare = await readSpare(objects, database.cluster.name);
    if (await hasRevocationNotice(objects, database.cluster.name, nodeId, spare))
      return "this host is shut out: it was revoked, so members and restores refuse its writes. Stop its agent";
    const { ended: replacedAtMsByCa } = await authoritiesOf(objects, database.cluster.name, spare);
    const caReplacedAtMs = replacedAtMsByCa.get(issuer);
    if (caReplacedAtMs === undefined) return undefined;
    return `this host is shut out: its CA was replaced at ${new Date(caReplacedAtMs).toISOString()}, so members and restores refuse its writes. Give it new files with \`patina fleet renew\`, or enrol it as a new host`;
  }

  /** Writes the revocation notices, if more hosts have been revoked since the last call. */
  async #writeRevocationNotices(): Promise<void> {
    const { objects, database, nodeId } = this.#options;
    const digest = database.tableDigests()[TOKENS.table];
    if (digest === this.#checkedTokensDigest) return;
    const cluster = database.cluster.name;
    const revokedNodes = revokedNodesIn(database);
    if (revokedNodes.length > this.#knownRevokedCount) {
      // A revoked host must not write notices, and this host may have been revoked since it last asked.
      const isSelfRevoked = await hasRevocationNotice(objects, cluster, nodeId);
      if (!isSelfRevoked) await postRevocationNotices(objects, cluster, revokedNodes);
    }
    this.#checkedTokensDigest = digest;
    this.#knownRevokedCount = revokedNodes.length;
  }
}
