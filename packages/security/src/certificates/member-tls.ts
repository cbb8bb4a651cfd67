/**
 * Authenticates both ends of a replication stream with mutual TLS 1.3. The peer's certificate must be signed by a
 * trusted certificate authority (CA), and name the same cluster and role as this member's. On an outgoing stream, it
 * must also name the member that was dialled.
 *
 * TLS sessions are never resumed, so the certificate is checked again for every stream. A peer therefore cannot open
 * new streams once its certificate has expired or its CA is no longer trusted.
 */
import { constants, X509Certificate } from "node:crypto";
import type { ServerOptions } from "node:https";
import type { Duplex } from "node:stream";
import { connect, createSecureContext, type SecureContext, type SecureContextOptions, TLSSocket } from "node:tls";
import type { NodeId } from "@patina/base";
import { authoritiesIn, type Credentials } from "./credentials.js";
import { type MemberName, memberNameOf } from "./member-name.js";

/** The reasons for rejecting a stream. */
export type StreamRefusal =
  | "no-certificate"
  /** The certificate is self-signed, or signed by an unknown CA. */
  | "untrusted"
  | "expired"
  /** The certificate's validity starts in the future, possibly because a clock is wrong. */
  | "not-yet-valid"
  /** The peer does not support TLS 1.3. */
  | "old-tls"
  /** The certificate is for another cluster or role, or is not a member's. */
  | "foreign-member"
  /** The certificate names a different member from the one that was dialled. */
  | "wrong-node"
  /** An operator has revoked the member's host. */
  | "revoked"
  /** The handshake failed for another reason: random data, plaintext, or the other end gave up. */
  | "handshake-failed";

export type Authenticated = { readonly node: NodeId } | { readonly refused: StreamRefusal };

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
  #revoked: ReadonlySet<NodeId> = new Set();

  constructor(credentials: Credentials) {
    this.#credentials = credentials;
    this.#authorities = authoritiesIn(credentials);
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
    this.#revoked = new Set(nodes);
  }

  isRevoked(certificate: X509Certificate): boolean {
    return this.#revoked.has(memberNameOf(certificate)?.node ?? "");
  }

  /**
   * Whether a currently trusted CA has signed this certificate directly. It is used to close open streams when their CA
   * is removed. A valid certificate from an intermediate CA also gives false. That only costs a reconnection, whose
   * handshake checks the whole chain.
   */
  isTrusted(certificate: X509Certificate): boolean {
    return this.#authorities.some((it) => certificate.checkIssued(it) && certificate.verify(it.publicKey));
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
  dial({ host, port, node }: Dial): TLSSocket {
    this.#dialContext ??= createSecureContext(this.#tlsOptions());
    return connect({
      secureContext: this.#dialContext,
      host,
      port,
      servername: "", // A member is identified by its node id, not by its address.
      rejectUnauthorized: true,
      checkServerIdentity: (_host, { raw }) => {
        const peer = this.#checkMember(new X509Certificate(raw), node);
        return "refused" in peer ? new RefusedError(peer.refused) : undefined;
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
    const peer = memberNameOf(certificate);
    if (peer === undefined || !isSameClusterAndRole(this.#credentials.self, peer)) return { refused: "foreign-member" };
    if (this.#revoked.has(peer.node)) return { refused: "revoked" };
    return dialed === undefined || dialed === peer.node ? { node: peer.node } : { refused: "wrong-node" };
  }
}

function isSameClusterAndRole(self: MemberName, peer: MemberName): boolean {
  return peer.cluster === self.cluster && peer.role === self.role;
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
