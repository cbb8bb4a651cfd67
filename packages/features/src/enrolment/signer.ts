/**
 * Implements a signer, which is a worker that issues certificates to the other hosts of its region. A new host enrols
 * by sending an application with a join token, and gets a certificate, the region's keys and the fleet's settings. It
 * later renews by presenting that certificate. A signer keeps no lasting records of hosts, so any of a region's signers
 * can serve any request.
 */
import { type KeyObject, X509Certificate } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { TLSSocket } from "node:tls";
import { AppError, must, type NodeId } from "@patina/base";
import type { Daemon, Issued } from "@patina/daemon";
import {
  authoritiesIn,
  type Authority,
  canonicalHost,
  certifyKey,
  expiryOf,
  hostNamesOf,
  type JoinToken,
  nodeOfKey,
  readEnrolmentRequest,
  readJoinToken,
  assertJoinTokenNotExpired,
} from "@patina/security";
import { newNodeId, systemNow } from "@patina/system";
import type { Context } from "hono";
import { HostClaims, ipsOf } from "./host-claims.ts";
import {
  checkAddress,
  checkNotRemoved,
  checkNotRevoked,
  enrolledNodeOf,
  checkExpiredHostMayRenew,
  checkToken,
  mayClaimAddress,
  type Trust,
} from "./judge.ts";
import { announceSigner, runningSigners } from "./region-signers.ts";
import { isRenewalDue, validityAt } from "./schedule.ts";
import { type Fleet, type Paths, readSignerFiles } from "./signer-files.ts";

/** An application is about 1,200 bytes long. A body above this limit is rejected without being read. */
const BODY_BYTES_MAX = 8192;

export class Signer {
  readonly #daemon: Daemon;
  readonly #paths: Paths;
  /** The names, addresses and node ids that other hosts are using. */
  readonly #claims: HostClaims;

  private constructor(daemon: Daemon, paths: Paths) {
    this.#daemon = daemon;
    this.#paths = paths;
    this.#claims = new HostClaims(daemon);
  }

  /** Throws `config-invalid`. */
  static async open(daemon: Daemon, paths: Paths): Promise<Signer> {
    const signer = new Signer(daemon, paths);
    // Read the files once now, so that a wrong configuration is reported at startup.
    await readSignerFiles(daemon.config, paths);
    announceSigner(daemon);
    return signer;
  }

  /** Checks the join token and then the requested address, reserves the name and address, and issues a certificate. */
  async enrol(c: Context): Promise<Issued & { readonly fleet: Fleet }> {
    const from = callerAddressOf(c);
    const bodyBytes = Number(c.req.header("content-length"));
    if (Number.isNaN(bodyBytes) || bodyBytes > BODY_BYTES_MAX)
      throw new AppError("body-too-large", `an application needs a Content-Length of at most ${BODY_BYTES_MAX}`);
    const application = await readEnrolmentRequest(await c.req.text());
    const { node, name, address, publicKey } = application;
    const token = await readJoinToken(application.token);
    const trust = this.#trust();
    this.#acceptToken(token, from, trust);
    checkNotRevoked(node, trust);
    const ips = await ipsOf(address);
    // A host that boots from a cloned disk sends the original's node id and address. Detect that before `checkAddress`,
    // whose error would be less helpful. For example, a request from 10.0.0.8 comes from a clone if its node is already
    // running at 10.0.0.7. Requesting the address 10.0.0.7 changes that only if the applicant may claim that address.
    const applicantIps = mayClaimAddress(ips, from, token.networks) ? [from, ...ips] : [from];
    await this.#claims.checkNotClonedDisk(node, applicantIps);
    checkAddress(address, ips, from, token.networks);
    const { authority, fleet, keys } = await readSignerFiles(this.#daemon.config, this.#paths);
    this.#claims.reserve(application, fleet);
    const certificate = await certify(authority, node, [address], publicKey);
    this.#daemon.log.info({ audit: { token: token.id, from, node, name, address } }, "a host has enrolled");
    const actor = { from, caller: { name: `join token ${token.id}` } };
    void this.#daemon.events.recordDone(actor, { action: "enrol", subject: name }, `node ${node} at ${address}`);
    return { ...keys, certificate, fleet };
  }

  /**
   * Returns the region's current keys, with a new certificate if a renewal is due. The caller must present its TLS
   * certificate regardless of `api.access`, because only the TLS handshake proves that the caller has the private key.
   */
  async renew(c: Context): Promise<Issued> {
    const leaf = secureSocketOf(c).getPeerX509Certificate();
    if (leaf === undefined)
      throw new AppError("credential-missing", "a renewal needs the host's certificate in its TLS connection");
    const trust = this.#trust();
    const node = enrolledNodeOf(leaf, trust);
    const { workers, orders } = this.#daemon.database;
    checkNotRemoved(node, workers.all().get(node), orders.all(), trust.region);
    const { authority, fleet, keys } = await readSignerFiles(this.#daemon.config, this.#paths);
    const hasExpired = trust.nowMs >= expiryOf(leaf);
    if (hasExpired) await this.#checkExpiredRenewal(node, leaf, callerAddressOf(c), fleet);
    const isFromCurrentCa = leaf.verify(new X509Certificate(authority.certificate).publicKey);
    if (isFromCurrentCa && !isRenewalDue(Date.parse(leaf.validFrom), trust.nowMs))
      return { ...keys, certificate: leaf.toString() };
    const certificate = await certify(authority, node, hostNamesOf(leaf), leaf.publicKey);
    this.#daemon.log.info({ node, hasExpired }, "a host's certificate was renewed");
    return { ...keys, certificate };
  }

  /** Throws unless the token is valid. A genuine token is recorded even if it has expired. */
  #acceptToken(token: JoinToken, from: string, trust: Trust): void {
    checkToken(token, from, trust);
    this.#recordToken(token);
    // An operator may have extended the token beyond the expiry that is written in it.
    const expiresMs = this.#daemon.access.joinTokens.expiryMsOf(token);
    assertJoinTokenNotExpired({ ...token, expiresMs }, trust.nowMs);
  }

  /**
   * Returns the facts against which credentials are checked. Throws `not-ready` until this agent has caught up with its
   * region, because the agent might not know all revocations and members yet.
   */
  #trust(): Trust {
    if (!this.#daemon.replica.may("sign"))
      throw new AppError("not-ready", "this signer has not caught up with its region", { hint: "Try again." });
    return trustOf(this.#daemon);
  }

  /**
   * Adds a token to the region's list in the background. The list lacks a token that was created while no signer was
   * reachable. Expired tokens are added too, because an operator can extend only a listed token.
   */
  #recordToken({ id, expiresMs, networks, authorityKey }: JoinToken): void {
    const { access, log } = this.#daemon;
    access.joinTokens
      .record({ id, expires_ms: expiresMs, networks, authority: nodeOfKey(authorityKey) })
      .catch((err: unknown) => log.warn({ err, token: id }, "cannot record a join token"));
  }

  /**
   * Throws unless a host may renew an expired certificate. Someone else may have the host's disk by now. The request
   * must therefore come from the certificate's address, or from a network in which a join token could enrol that
   * address.
   */
  async #checkExpiredRenewal(node: NodeId, leaf: X509Certificate, from: string, fleet: Fleet): Promise<void> {
    const { access } = this.#daemon;
    const address = canonicalHost(hostNamesOf(leaf)[0] ?? "") ?? "";
    const ips = await ipsOf(address);
    // Leave out the tokens that have a `defect`, such as a revocation. Expiry is not a defect, so expired tokens count.
    const networks = access.joinTokens.list().flatMap((it) => (it.defect === undefined ? [it.networks] : []));
    checkExpiredHostMayRenew({ node, address, ips, from }, networks, this.#claims.holders(fleet));
  }
}

/**
 * Lists the running signers, so that an agent that is not a signer can tell a host where to renew. Returns undefined
 * unless the caller has an enrolled host's certificate. An expired certificate is enough.
 */
export function signersFor(daemon: Daemon, c: Context): string[] | undefined {
  try {
    enrolledNodeOf(must(secureSocketOf(c).getPeerX509Certificate(), "a certificate"), trustOf(daemon));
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
  const randomSerial = newNodeId(); // Used only as a source of random digits.
  return certifyKey(authority, { role: "regional", node, hosts, publicKey }, validity, randomSerial);
}

/**
 * Returns the request's TLS socket, or throws. A signer's responses contain the secret gossip key, so they need TLS.
 */
function secureSocketOf(c: Context): TLSSocket {
  const { socket } = (c.env as { readonly incoming: IncomingMessage }).incoming;
  if (socket instanceof TLSSocket) return socket;
  throw new AppError("bad-request", "a signer answers over HTTPS only", { hint: "Use its https:// URL." });
}
