/** Answers hosts that enrol or renew. A signer keeps no records of hosts, so any of a region's signers can answer any request. */
import { type KeyObject, X509Certificate } from "node:crypto";
import { lookup } from "node:dns/promises";
import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { join } from "node:path";
import { TLSSocket } from "node:tls";
import { AppError, messageOf, must, type NodeId } from "@patina/base";
import type { Daemon, Issued } from "@patina/daemon";
import { removedNodes } from "@patina/endpoints";
import {
  type Application,
  authoritiesIn,
  type Authority,
  canonicalHost,
  certifyKey,
  expiryOf,
  hostNamesOf,
  type JoinToken,
  nodeOfKey,
  openAuthorityFile,
  readApplication,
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
  mayHave,
  type Trust,
} from "./judge.js";
import { nodeAt } from "./node-at.js";
import { announceSigner, runningSigners } from "./region-signers.js";
import { isDue, validityAt } from "./schedule.js";

/** An application has about 1,200 bytes. A longer body is refused unread. */
const BODY_BYTES_MAX = 8192;
/** A host that has enrolled keeps its name for this time, in which its agent starts and becomes a member. */
const STARTING_MS = 60_000;
/** Beyond this many starting hosts, the earliest lose that protection. */
const STARTING_MAX = 5000;

/** Hosts make their configuration from it, so its other keys are passed on. */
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
  /** By address, so that a host whose `join` has failed can try again with another key. */
  readonly #starting = new LRUCache<string, Holder>({ max: STARTING_MAX, ttl: STARTING_MS });

  private constructor(daemon: Daemon, paths: Paths) {
    this.#daemon = daemon;
    this.#paths = paths;
  }

  /** Throws `config-invalid`. */
  static async open(daemon: Daemon, paths: Paths): Promise<Signer> {
    const signer = new Signer(daemon, paths);
    await signer.#read();
    announceSigner(daemon);
    return signer;
  }

  async enrol(c: Context): Promise<Issued & { readonly fleet: Fleet }> {
    const from = callerOf(c);
    if (!(Number(c.req.header("content-length")) <= BODY_BYTES_MAX))
      throw new AppError("body-too-large", `an application needs a Content-Length of at most ${BODY_BYTES_MAX}`);
    const application = await readApplication(await c.req.text());
    const { node, name, address, publicKey } = application;
    const token = await readJoinToken(application.token);
    const trust = this.#trust();
    checkToken(token, from, trust);
    this.#record(token);
    refuseExpired({ ...token, expiresMs: this.#daemon.access.joinTokens.endOf(token) }, trust.nowMs);
    checkNotRevoked(node, trust);
    const ips = await ipsOf(address);
    // A copy also has its original's --address, so its refusal comes first.
    await this.#checkNoCopy(node, mayHave(ips, from, token.networks) ? [from, ...ips] : [from]);
    checkAddress(address, ips, from, token.networks);
    const { authority, fleet, keys } = await this.#read();
    this.#reserve(application, fleet);
    const certificate = await certify(authority, node, [address], publicKey);
    this.#daemon.log.info({ audit: { token: token.id, from, node, name, address } }, "a host has enrolled");
    const actor = { from, caller: { name: `join token ${token.id}` } };
    void this.#daemon.events.done(actor, { action: "enrol", subject: name }, `node ${node} at ${address}`);
    return { ...keys, certificate, fleet };
  }

  /** The connection's certificate counts, whatever `api.access` is, since only it proves that the caller has the key. */
  async renew(c: Context): Promise<Issued> {
    const leaf = secureSocketOf(c).getPeerX509Certificate();
    if (leaf === undefined)
      throw new AppError("credential-missing", "a renewal needs the host's certificate in its TLS connection");
    const trust = this.#trust();
    const node = checkRenewal(leaf, trust);
    const { authority, fleet, keys } = await this.#read();
    const hasExpired = trust.nowMs >= expiryOf(leaf);
    if (hasExpired) await this.#checkReturn(node, leaf, callerOf(c), fleet);
    const isPresent = leaf.verify(new X509Certificate(authority.certificate).publicKey);
    if (isPresent && !isDue(Date.parse(leaf.validFrom), trust.nowMs)) return { ...keys, certificate: leaf.toString() };
    const certificate = await certify(authority, node, hostNamesOf(leaf), leaf.publicKey);
    this.#daemon.log.info({ node, hasExpired }, "a host's certificate was renewed");
    return { ...keys, certificate };
  }

  /** Throws `not-ready` while this agent may not know of revocations and members. */
  #trust(): Trust {
    if (!this.#daemon.hasSynced)
      throw new AppError("not-ready", "this signer has not caught up with its region", { hint: "Try again." });
    return trustOf(this.#daemon);
  }

  /** Lists a token that was made while no signer answered, also an expired one, since only a listed one can be extended. The host does not wait. */
  #record({ id, expiresMs, networks, authorityKey }: JoinToken): void {
    const { access, log } = this.#daemon;
    access.joinTokens
      .record({ id, expires_ms: expiresMs, networks, authority: nodeOfKey(authorityKey) })
      .catch((err: unknown) => log.warn({ err, token: id }, "cannot record a join token"));
  }

  /**
   * Membership alone cannot tell a copy: the agent of a host that has a new address still announces the old one. So the node has to
   * answer there. `own` are the addresses of the applicant.
   */
  async #checkNoCopy(node: NodeId, own: readonly string[]): Promise<void> {
    const member = this.#daemon.members().find(({ nodeId }) => nodeId === node);
    const heardAt = member && isRunning(member) ? hostOf(member.meta.api) : undefined;
    if (member === undefined || heardAt === undefined) return;
    if ((await ipsOf(heardAt)).some((ip) => own.includes(ip))) return;
    if ((await nodeAt(member.meta.api)) === node) throw copiedDisk(node, heardAt);
  }

  async #checkReturn(node: NodeId, leaf: X509Certificate, from: string, fleet: Fleet): Promise<void> {
    const { store, access } = this.#daemon;
    const address = canonicalHost(hostNamesOf(leaf)[0] ?? "") ?? "";
    const ips = await ipsOf(address);
    const isRemoved = [...store.orders.all().values()].some((orders) => removedNodes(orders).includes(node));
    const networks = access.joinTokens.list().flatMap((it) => (it.defect === undefined ? [it.networks] : []));
    checkReturn({ node, isRemoved, address, ips, from }, networks, this.#holders(fleet));
  }

  /** Without a pause between the check and the note, so that of two hosts with one name only one passes. */
  #reserve(application: Application, fleet: Fleet): void {
    const { node, name, address } = application;
    checkFree(application, this.#holders(fleet, address));
    this.#starting.set(address, { node, name, address });
  }

  /** `retried` is an address whose starting host does not count. */
  #holders({ machines }: Fleet, retried?: string): Holder[] {
    const { store, agent, config } = this.#daemon;
    const workers = store.workers.all();
    const members = this.#daemon.members();
    const running = members.filter(isRunning);
    const gone = new Set(members.filter((member) => !running.includes(member)).map(({ nodeId }) => nodeId));
    return [
      ...machines.map((each) => ({
        name: each.cluster === config.cluster.name ? each.name : undefined,
        address: canonicalHost(each.address),
      })),
      ...agent.fleet.globalApis().map((api) => ({ name: undefined, address: hostOf(api) })),
      ...running.map(({ nodeId, meta }) => ({ node: nodeId, name: workers.get(nodeId), address: hostOf(meta.api) })),
      ...[...this.#starting.values()].filter((each) => each.address !== retried && !gone.has(each.node ?? "")),
    ];
  }

  /** In the reverse of the order in which `join` writes them, so that a new keyring never comes with old authorities. */
  async #read(): Promise<Files> {
    const { gossip, api, cluster } = this.#daemon.config;
    const hint = "Join this host with the file of `patina fleet add --signer`.";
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

/** What an agent that is no signer tells an enrolled host, whose certificate may have expired. Undefined for any other caller. */
export function signersFor(daemon: Daemon, c: Context): string[] | undefined {
  try {
    checkRenewal(must(secureSocketOf(c).getPeerX509Certificate(), "a certificate"), trustOf(daemon));
  } catch {
    return undefined; // The caller learns only that this agent is no signer.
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
  return state === "alive" || state === "suspect";
}

function callerOf(c: Context): string {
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

/** Answers have the key for datagrams, so they never travel in plaintext. */
function secureSocketOf(c: Context): TLSSocket {
  const { socket } = (c.env as { readonly incoming: IncomingMessage }).incoming;
  if (socket instanceof TLSSocket) return socket;
  throw new AppError("bad-request", "a signer answers over HTTPS only", { hint: "Use its https:// URL." });
}

/** None for a name that cannot be looked up. The system's resolver limits the time. */
async function ipsOf(host: string): Promise<string[]> {
  const found = await lookup(host, { all: true }).catch(() => []);
  return found.flatMap(({ address }) => canonicalHost(address) ?? []);
}

function hostOf(api: string): string | undefined {
  return URL.canParse(api) ? canonicalHost(new URL(api).hostname) : undefined;
}
