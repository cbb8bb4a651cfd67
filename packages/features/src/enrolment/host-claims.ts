/**
 * Keeps a host that is enrolling (an applicant) from taking another host's name, address or node id. The signer, which
 * is the worker that issues the applicant's certificate, runs these checks first. A host that has just enrolled is not
 * yet a member of the cluster, so its name and address are reserved in memory until its agent has had time to start.
 *
 * Signers do not share these reservations. Two hosts that ask different signers for one name at the same moment can
 * both enrol, and the later host then rejects writes.
 */
import { lookup } from "node:dns/promises";
import { isUpFor, type NodeId } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { canonicalHost, type EnrolmentRequest } from "@patina/security";
import { LRUCache } from "lru-cache";
import { checkNameAndAddressFree, clonedDiskError, type Holder } from "./judge.ts";
import { nodeAt } from "./node-at.ts";
import type { Fleet } from "./signer-files.ts";

/** How long a newly enrolled host's name and address stay reserved, so that its agent can start and become a member. */
const STARTING_MS = 60_000;
/** The most reservations. Beyond this, the oldest are dropped. */
const STARTING_MAX = 5000;

export class HostClaims {
  readonly #daemon: Daemon;
  /** Keyed by address, so that a failed `patina join` can retry with a new key. */
  readonly #reservations = new LRUCache<string, Holder>({ max: STARTING_MAX, ttl: STARTING_MS });

  constructor(daemon: Daemon) {
    this.#daemon = daemon;
  }

  /**
   * Rejects an applicant whose node is already running elsewhere, which means that its disk is a copy. The member list
   * alone cannot show that, because the agent of a host that has changed address still announces the old one. So the
   * node must actually respond at the announced address.
   */
  async checkNotClonedDisk(node: NodeId, applicantIps: readonly string[]): Promise<void> {
    const member = this.#daemon.members().find(({ nodeId }) => nodeId === node);
    const announcedHost = member && isRunning(member) ? hostOf(member.meta.api) : undefined;
    if (member === undefined || announcedHost === undefined) return;
    if ((await ipsOf(announcedHost)).some((ip) => applicantIps.includes(ip))) return;
    if ((await nodeAt(member.meta.api)) === node) throw clonedDiskError(node, announcedHost);
  }

  /** Checks and reserves synchronously, so that only one of two simultaneous applicants for a name succeeds. */
  reserve(application: EnrolmentRequest, fleet: Fleet): void {
    const { node, name, address } = application;
    checkNameAndAddressFree(application, this.holders(fleet, address));
    this.#reservations.set(address, { node, name, address });
  }

  /**
   * Lists all hosts that are using a name or an address, except for the applicant's own earlier reservation.
   * `fleet.machines` is the operator's list of hosts, which keep their names and addresses even while they are down.
   */
  holders(fleet: Fleet, applicantAddress?: string): Holder[] {
    const { database, agent, config } = this.#daemon;
    const nameByNode = database.workers.all();
    const members = this.#daemon.members();
    const departedNodes = new Set(members.filter((member) => !isRunning(member)).map(({ nodeId }) => nodeId));
    const fleetFileHosts = fleet.machines.map((host) => ({
      // Names have to be unique only within this region.
      name: host.cluster === config.cluster.name ? host.name : undefined,
      address: canonicalHost(host.address),
    }));
    const routers = agent.fleet.globalApis().map((api) => ({ name: undefined, address: hostOf(api) }));
    const runningMembers = members
      .filter(isRunning)
      .map(({ nodeId, meta }) => ({ node: nodeId, name: nameByNode.get(nodeId), address: hostOf(meta.api) }));
    // A reservation no longer counts if its host has become a member, and has since stopped.
    const startingHosts = [...this.#reservations.values()].filter(
      (host) => host.address !== applicantAddress && !departedNodes.has(host.node ?? ""),
    );
    return [...fleetFileHosts, ...routers, ...runningMembers, ...startingHosts];
  }
}

/** A suspected member counts as running, and so keeps its name, because most suspicions prove false. */
function isRunning({ state }: { readonly state: string }): boolean {
  return isUpFor("presence", state);
}

/** Resolves a host, and returns an empty list on failure. The system's resolver supplies the timeout. */
export async function ipsOf(host: string): Promise<string[]> {
  const found = await lookup(host, { all: true }).catch(() => []);
  return found.flatMap(({ address }) => canonicalHost(address) ?? []);
}

function hostOf(api: string): string | undefined {
  return URL.canParse(api) ? canonicalHost(new URL(api).hostname) : undefined;
}
