/**
 * Authenticates both ends of a replication stream with mutual TLS 1.3. The peer's certificate must be signed by a
 * trusted certificate authority (CA), and name the same cluster and role as this member's. On an outgoing stream, it
 * must also name the member that was dialled.
 *
 * TLS sessions are never resumed, so the certificate is checked again for every stream. A peer therefore cannot open
 * new streams once its certificate has expired or its CA is no longer trusted. Open streams outlast an expiry on
 * purpose, because closing all of them at one moment would cause a storm of reconnections.
 */
import { constants, X509Certificate } from "node:crypto";
import type { ServerOptions } from "node:https";
import type { Duplex } from "node:stream";
import { connect, createSecureContext, type SecureContext, type SecureContextOptions, TLSSocket } from "node:tls";
import { must, type NodeId } from "@patina/base";
import { hostNow } from "@patina/system";
import { hostId } from "./credential-ids.ts";
import { authoritiesIn, type Credentials } from "./credentials.ts";
import { judgeCertificate, ParsedCertificate, type Refusal } from "./judge.ts";

/** The reasons for rejecting a stream. */
export type StreamRefusal =
  | "no-certificate"
  | Refusal["reason"]
  /** The peer does not support TLS 1.3. */
  | "old-tls"
  /** The handshake failed for another reason: random data, plaintext, or the other end gave up. */
  | "handshake-failed";

/** The member at the other end of a connection. */
export interface Peer {
  readonly node: NodeId;
  readonly certificate: ParsedCertificate;
  /** When the certificate was accepted, in Unix milliseconds by the host's clock. */
  readonly acceptedMs: number;
}

export type Authenticated = Peer | { readonly refused: StreamRefusal };

/** Aborts an outgoing handshake because the peer's certificate was rejected. */
class RefusedError extends Error {
  readonly refused: StreamRefusal;

  constructor(refused: StreamRefusal) {
    super(`the other end's certificate is refused: ${refused}`);
    this.refused = refused;
  }
}

export interface Dial {
  readonly host: string;
  readonly port: number;
  /** Undefined if any member will do. */
  readonly node: NodeId | undefined;
}

export class MemberTls {
  #credentials: Credentials;
  #authorities: readonly X509Certificate[];
  /** Shared by all streams that we dial, so that the key and the certificates are parsed once. */
  #dialContext: SecureContext | undefined;
  #revoked: ReadonlySet<string> = new Set();

  /** `revoked` lists the cluster's revoked members. */
  constructor(credentials: Credentials, revoked: readonly NodeId[]) {
    this.#credentials = credentials;
    this.#authorities = authoritiesIn(credentials);
    this.setRevoked(revoked);
  }

  /**
   * Uses these credentials for new streams. Returns true if the trusted CAs have changed, in which case the caller must
   * check its open streams with `isTrusted`.
   */
  replace(credentials: Credentials): boolean {
    const { ca } = this.#credentials;
    this.#credentials = credentials;
    this.#dialContext = undefined;
    if (ca === credentials.ca) return false;
    this.#authorities = authoritiesIn(credentials);
    return true;
  }

  /** Replaces the list of revoked members. The caller must close their open streams; see `isRevoked`. */
  setRevoked(nodes: readonly NodeId[]): void {
    this.#revoked = new Set(nodes.map((node) => hostId(this.#credentials.self.cluster, node)));
  }

  isRevoked({ certificate, acceptedMs }: Peer): boolean {
    const verdict = this.#judge(certificate, acceptedMs);
    return "refused" in verdict && verdict.reason === "revoked";
  }

  /**
   * Whether a currently trusted CA has signed this certificate directly. It is used to close open streams when their CA
   * is removed. A valid certificate from an intermediate CA also gives false. That only costs a reconnection, whose
   * handshake checks the whole chain.
   */
  isTrusted({ certificate, acceptedMs }: Peer): boolean {
    const verdict = this.#judge(certificate, acceptedMs);
    return "owner" in verdict && verdict.hasKnownCa;
  }

  /** The options of a listener. After `replace`, they have to be passed to `setSecureContext`. */
  serverOptions(): ServerOptions {
    return { ...this.#tlsOptions(), requestCert: true, rejectUnauthorized: true };
  }

  /** Identifies the member at the other end. The handshake must be complete, so that the chain has been verified. */
  authenticate(socket: Duplex): Authenticated {
    const certificate = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
    return this.#checkMember(certificate);
  }

  /** Opens a connection. If the peer is not the expected member, the socket fails before any data is sent. */
  dial({ host, port, node }: Dial, onAccepted?: (peer: Peer) => void): TLSSocket {
    this.#dialContext ??= createSecureContext(this.#tlsOptions());
    return connect({
      secureContext: this.#dialContext,
      host,
      port,
      servername: "", // A member is identified by its node id, not by its address.
      rejectUnauthorized: true,
      checkServerIdentity: (_host, { raw }) => {
        const peer = this.#checkMember(new X509Certificate(raw), node);
        if ("refused" in peer) return new RefusedError(peer.refused);
        onAccepted?.(peer);
        return undefined;
      },
    });
  }

  #tlsOptions(): SecureContextOptions {
    const { ca, certificate, key } = this.#credentials;
    return { ca, cert: certificate, key, minVersion: "TLSv1.3", secureOptions: constants.SSL_OP_NO_TICKET };
  }

  /** Checks the identity in a certificate. If `dialed` is undefined, any member of the cluster is accepted. */
  #checkMember(certificate: X509Certificate | undefined, dialed?: NodeId): Authenticated {
    if (certificate === undefined) return { refused: "no-certificate" };
    const parsed = new ParsedCertificate(certificate);
    // Use the host's clock, as TLS does. An agent whose corrected time is wrong must still be able to ask its peers.
    const acceptedMs = hostNow().wallMs;
    const verdict = this.#judge(parsed, acceptedMs, dialed);
    if ("refused" in verdict) return { refused: verdict.reason };
    return { node: must(verdict.owner.node, "a member's node id"), certificate: parsed, acceptedMs };
  }

  #judge(certificate: ParsedCertificate, atMs: number, dialed?: NodeId) {
    const { cluster, role } = this.#credentials.self;
    const trust = { authoritiesOf: () => this.#authorities, isRevoked: (id: string) => this.#revoked.has(id) };
    return judgeCertificate(certificate, { kind: "peer", cluster, role, node: dialed }, trust, atMs);
  }
}

/** Classifies a failed handshake at this member's listener. */
export function refusalOf(thrown: NodeJS.ErrnoException, socket: TLSSocket): StreamRefusal {
  const code = String(socket.authorizationError ?? thrown.code);
  if (code.endsWith("CERT_HAS_EXPIRED")) return "expired";
  if (code.endsWith("CERT_NOT_YET_VALID")) return "not-yet-valid";
  if (code === "ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE") return "no-certificate";
  if (code === "ERR_SSL_UNSUPPORTED_PROTOCOL") return "old-tls";
  return hasFailedVerification(socket) ? "untrusted" : "handshake-failed";
}

/** Classifies a failed outgoing handshake. Returns undefined unless this end rejected the peer's certificate. */
export function dialRefusalOf(thrown: Error, socket: TLSSocket | undefined): StreamRefusal | undefined {
  if (thrown instanceof RefusedError) return thrown.refused;
  return socket !== undefined && hasFailedVerification(socket) ? refusalOf(thrown, socket) : undefined;
}

function hasFailedVerification({ authorizationError }: TLSSocket): boolean {
  // Node's types say `Error`, but it is the verifier's error code, or null without an error.
  return authorizationError !== undefined && authorizationError !== null;
}
