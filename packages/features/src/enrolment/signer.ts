/**
 * Implements a signer, which is a worker that issues certificates to the other hosts of its region. A new host enrols
 * by sending an application with a join token, and gets a certificate, the region's keys and the fleet's settings. It
 * later renews by presenting that certificate. The admission rules are in `judge.ts`. A signer keeps no lasting records
 * of hosts, so any of a region's signers can serve any request.
 */
import { type KeyObject, X509Certificate } from "node:crypto";
import { lookup } from "node:dns/promises";
import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { join } from "node:path";
import { TLSSocket } from "node:tls";
import { AppError, isUpFor, messageOf, must, type NodeId } from "@patina/base";
import type { Daemon, Issued } from "@patina/daemon";
import { removedNodes } from "@patina/endpoints";
import {
  type EnrolmentRequest,
  authoritiesIn,
  type Authority,
  canonicalHost,
  certifyKey,
  expiryOf,
  hostNamesOf,
  type JoinToken,
  nodeOfKey,
  openAuthorityFile,
  readEnrolmentRequest,
  readJoinToken,
  readSecret,
  refuseExpired,
} from "@patina/security";
import { newNodeId, systemNow } from "@patina/system";
import type { Context } from "hono";
import { LRUCache } from "lru-cache";
import { z } from "zod";
import {
  checkAddress,
  checkFree,
  checkNotRevoked,
  checkRenewal,
  checkReturn,
  checkToken,
  copiedDisk,
  type Holder,
  mayClaimAddress,
  type Trust,
} from "./judge.js";
import { nodeAt } from "./node-at.js";
import { announceSigner, runningSigners } from "./region-signers.js";
import { isDue, validityAt } from "./schedule.js";

/** An application is about 1,200 bytes long. A body above this limit is rejected without being read. */
const BODY_BYTES_MAX = 8192;
/** How long a newly enrolled host's name and address stay reserved, so that its agent can start and become a member. */
const STARTING_MS = 60_000;
/** The most reservations. Beyond this, the oldest are dropped. */
const STARTING_MAX = 5000;

/**
 * The schema of the fleet file. Unknown keys are preserved, because enrolling hosts build their configuration from it.
 */
const fleetFile = z.looseObject({
  checkpoint_key: z.string().optional(),
  machines: z.array(
    z.looseObject({
      cluster: z.string(),
      name: z.string(),
      address: z.string(),
      api: z.string(),
      signer: z.boolean().optional(),
    }),
  ),
});

type Fleet = z.infer<typeof fleetFile>;

interface Paths {
  readonly authority: string;
  readonly fleet: string;
}

interface Files {
  readonly authority: Authority;
  readonly fleet: Fleet;
  readonly keys: Omit<Issued, "certificate">;
}

export class Signer {
  readonly #daemon: Daemon;
  readonly #paths: Paths;
  /**
   * Reservations of newly enrolled hosts. They are keyed by address, so that a failed `join` can retry with a new key.
   */
  readonly #starting = new LRUCache<string, Holder>({ max: STARTING_MAX, ttl: STARTING_MS });

  private constructor(daemon: Daemon, paths: Paths) {
    this.#daemon = daemon;
    this.#paths = paths;
  }

  /** Throws `config-invalid`. */
  static async open(daemon: Daemon, paths: Paths): Promise<Signer> {
    const signer = new Signer(daemon, paths);
    // Read the files once now, so that a wrong configuration is reported at startup.
    await signer.#readFiles();
    announceSigner(daemon);
    return signer;
  }

  async enrol(c: Context): Promise<Issued & { readonly fleet: Fleet }> {
    const from = callerAddressOf(c);
    // The negated comparison also rejects a missing or invalid header, which gives NaN.
    if (!(Number(c.req.header("content-length")) <= BODY_BYTES_MAX))
      throw new AppError("body-too-large", `an application needs a Content-Length of at most ${BODY_BYTES_MAX}`);
    const application = await readEnrolmentRequest(await c.req.text());
    const { node, name, address, publicKey } = application;
    const token = await readJoinToken(application.token);
    const trust = this.#trust();
    checkToken(token, from, trust);
    this.#recordToken(token);
    // `endOf` takes any extension by an operator into account.
    refuseExpired({ ...token, expiresMs: this.#daemon.access.joinTokens.endOf(token) }, trust.nowMs);
    checkNotRevoked(node, trust);
    const ips = await ipsOf(address);
    // Check for a copied disk first. A copy also has the original's --address, which would give a less helpful error.
    await this.#checkNoCopy(node, mayClaimAddress(ips, from, token.networks) ? [from, ...ips] : [from]);
    checkAddress(address, ips, from, token.networks);
    const { authority, fleet, keys } = await this.#readFiles();
    this.#reserve(application, fleet);
    const certificate = await certify(authority, node, [address], publicKey);
    this.#daemon.log.info({ audit: { token: token.id, from, node, name, address } }, "a host has enrolled");
    const actor = { from, caller: { name: `join token ${token.id}` } };
    void this.#daemon.events.done(actor, { action: "enrol", subject: name }, `node ${node} at ${address}`);
    return { ...keys, certificate, fleet };
  }

  /**
   * Returns the current keys, with a new certificate if one is due. The caller is identified by its TLS certificate
   * regardless of `api.access`, because only that proves that it has the private key.
   */
  async renew(c: Context): Promise<Issued> {
    const leaf = secureSocketOf(c).getPeerX509Certificate();
    if (leaf === undefined)
      throw new AppError("credential-missing", "a renewal needs the host's certificate in its TLS connection");
    const trust = this.#trust();
    const node = checkRenewal(leaf, trust);
    const { authority, fleet, keys } = await this.#readFiles();
    const hasExpired = trust.nowMs >= expiryOf(leaf);
    if (hasExpired) await this.#checkReturn(node, leaf, callerAddressOf(c), fleet);
    const isFromCurrentCa = leaf.verify(new X509Certificate(authority.certificate).publicKey);
    if (isFromCurrentCa && !isDue(Date.parse(leaf.validFrom), trust.nowMs))
      return { ...keys, certificate: leaf.toString() };
    const certificate = await certify(authority, node, hostNamesOf(leaf), leaf.publicKey);
    this.#daemon.log.info({ node, hasExpired }, "a host's certificate was renewed");
    return { ...keys, certificate };
  }

  /** Throws `not-ready` until this agent has caught up, because it might otherwise miss revocations and members. */
  #trust(): Trust {
    if (!this.#daemon.hasSynced)
      throw new AppError("not-ready", "this signer has not caught up with its region", { hint: "Try again." });
    return trustOf(this.#daemon);
  }

  /**
   * Adds a token to the region's list in the background, in case it was created while no signer was reachable. Expired
   * tokens are added too, because an operator can extend only a listed token.
   */
  #recordToken({ id, expiresMs, networks, authorityKey }: JoinToken): void {
    const { access, log } = this.#daemon;
    access.joinTokens
      .record({ id, expires_ms: expiresMs, networks, authority: nodeOfKey(authorityKey) })
      .catch((err: unknown) => log.warn({ err, token: id }, "cannot record a join token"));
  }

  /**
   * Rejects an applicant whose node is already running elsewhere, which means that its disk is a copy. The member list
   * alone cannot show that, because the agent of a host that has changed address still announces the old one. So the
   * node must actually respond at the announced address.
   */
  async #checkNoCopy(node: NodeId, applicantIps: readonly string[]): Promise<void> {
    const member = this.#daemon.members().find(({ nodeId }) => nodeId === node);
    const announcedHost = member && isRunning(member) ? hostOf(member.meta.api) : undefined;
    if (member === undefined || announcedHost === undefined) return;
    if ((await ipsOf(announcedHost)).some((ip) => applicantIps.includes(ip))) return;
    if ((await nodeAt(member.meta.api)) === node) throw copiedDisk(node, announcedHost);
  }

  /** Gathers the facts about a host that returns with an expired certificate, and throws unless it may renew. */
  async #checkReturn(node: NodeId, leaf: X509Certificate, from: string, fleet: Fleet): Promise<void> {
    const { database, access } = this.#daemon;
    const address = canonicalHost(hostNamesOf(leaf)[0] ?? "") ?? "";
    const ips = await ipsOf(address);
    const isRemoved = [...database.orders.all().values()].some((orders) => removedNodes(orders).includes(node));
    // The networks of expired tokens count too. A `defect` is any other reason for invalidity, such as a revocation.
    const networks = access.joinTokens.list().flatMap((it) => (it.defect === undefined ? [it.networks] : []));
    checkReturn({ node, isRemoved, address, ips, from }, networks, this.#holders(fleet));
  }

  /** Checks and reserves synchronously, so that only one of two simultaneous applicants for a name succeeds. */
  #reserve(application: EnrolmentRequest, fleet: Fleet): void {
    const { node, name, address } = application;
    checkFree(application, this.#holders(fleet, address));
    this.#starting.set(address, { node, name, address });
  }

  /** Lists all hosts that are using a name or an address. A reservation for the address `retried` is ignored. */
  #holders({ machines }: Fleet, retried?: string): Holder[] {
    const { database, agent, config } = this.#daemon;
    const workers = database.workers.all();
    const members = this.#daemon.members();
    const running = members.filter(isRunning);
    const departedNodes = new Set(members.filter((member) => !running.includes(member)).map(({ nodeId }) => nodeId));
    // The holders are the hosts in the fleet file, the routers, the running members, and the recent enrolments whose
    // agents have not stopped since. Names have to be unique only within this region.
    return [
      ...machines.map((each) => ({
        name: each.cluster === config.cluster.name ? each.name : undefined,
        address: canonicalHost(each.address),
      })),
      ...agent.fleet.globalApis().map((api) => ({ name: undefined, address: hostOf(api) })),
      ...running.map(({ nodeId, meta }) => ({ node: nodeId, name: workers.get(nodeId), address: hostOf(meta.api) })),
      ...[...this.#starting.values()].filter((each) => each.address !== retried && !departedNodes.has(each.node ?? "")),
    ];
  }

  /**
   * Reads the signer's files in the reverse of the order in which `join` writes them. During a rotation, a host
   * therefore never gets a new keyring together with old CAs.
   */
  async #readFiles(): Promise<Files> {
    const { gossip, api, cluster } = this.#daemon.config;
    const hint = "Join this host with the join bundle from `patina fleet add --signer`.";
    if (gossip.tls === undefined || gossip.keyring === undefined || api.authorities === undefined)
      throw new AppError("config-invalid", "a signer needs gossip.tls, gossip.keyring and api.authorities", { hint });
    try {
      const keyring = await readSecret(gossip.keyring, "gossip.keyring");
      const fleet = fleetFile.parse(JSON.parse(await readSecret(this.#paths.fleet, "signer.fleet")));
      const authority = openAuthorityFile(
        await readSecret(this.#paths.authority, "signer.authority"),
        this.#paths.authority,
      );
      const ca = await readFile(gossip.tls.ca, "utf8");
      const routers = await readFile(join(api.authorities, "global.crt"), "utf8");
      const signers = fleet.machines.flatMap((each) =>
        each.cluster === cluster.name && each.signer === true ? each.api : [],
      );
      return { authority, fleet, keys: { ca, keyring, routers, signers, checkpoint_key: fleet.checkpoint_key } };
    } catch (cause) {
      throw new AppError("config-invalid", `the signer cannot use its files: ${messageOf(cause)}`, { cause, hint });
    }
  }
}

/**
 * Lists the running signers for an enrolled host that has sent its renewal to an agent that is not a signer. The host's
 * certificate may have expired. Returns undefined for any other caller.
 */
export function signersFor(daemon: Daemon, c: Context): string[] | undefined {
  try {
    checkRenewal(must(secureSocketOf(c).getPeerX509Certificate(), "a certificate"), trustOf(daemon));
  } catch {
    return undefined; // The caller learns only that this agent is not a signer.
  }
  return runningSigners(daemon);
}

function trustOf({ config, credentials, access }: Daemon): Trust {
  return {
    region: config.cluster.name,
    authorities: authoritiesIn(must(credentials, "the agent has a certificate")),
    isRevoked: (id) => access.revocations.has(id),
    nowMs: systemNow().wallMs,
  };
}

function isRunning({ state }: { readonly state: string }): boolean {
  return isUpFor("presence", state);
}

function callerAddressOf(c: Context): string {
  return canonicalHost(secureSocketOf(c).remoteAddress ?? "") ?? "";
}

async function certify(
  authority: Authority,
  node: NodeId,
  hosts: readonly string[],
  publicKey: KeyObject,
): Promise<string> {
  const validity = validityAt(systemNow().wallMs, expiryOf(new X509Certificate(authority.certificate)));
  return certifyKey(authority, { role: "regional", node, hosts, publicKey }, validity, newNodeId());
}

/** Requires TLS, because a signer's responses contain the secret key for gossip datagrams. */
function secureSocketOf(c: Context): TLSSocket {
  const { socket } = (c.env as { readonly incoming: IncomingMessage }).incoming;
  if (socket instanceof TLSSocket) return socket;
  throw new AppError("bad-request", "a signer answers over HTTPS only", { hint: "Use its https:// URL." });
}

/** Resolves a host, and returns an empty list on failure. The system's resolver supplies the timeout. */
async function ipsOf(host: string): Promise<string[]> {
  const found = await lookup(host, { all: true }).catch(() => []);
  return found.flatMap(({ address }) => canonicalHost(address) ?? []);
}

function hostOf(api: string): string | undefined {
  return URL.canParse(api) ? canonicalHost(new URL(api).hostname) : undefined;
}
