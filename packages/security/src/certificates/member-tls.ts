/**
 * Authenticates both ends of a stream between members: TLS 1.3 with a certificate on each side. The certificate must be signed
 * by a trusted authority, and name our cluster, our role and, if we dial, the expected member.
 *
 * Sessions are never resumed, so every stream presents its certificate again. A certificate that has expired, or whose
 * authority is no longer trusted, can open no further stream.
 */
import { constants, X509Certificate } from "node:crypto";
import type { ServerOptions } from "node:https";
import type { Duplex } from "node:stream";
import { connect, createSecureContext, type SecureContext, type SecureContextOptions, TLSSocket } from "node:tls";
import type { NodeId } from "@patina/base";
import { authoritiesIn, type Credentials } from "./credentials.js";
import { type MemberName, memberNameOf } from "./member-name.js";

export type StreamRefusal =
  | "no-certificate"
  /** Signed by an unknown authority, or by itself. */
  | "untrusted"
  | "expired"
  /** Issued for a later time, or one of the two clocks is behind. */
  | "not-yet-valid"
  /** TLS older than 1.3. */
  | "old-tls"
  /** Of another cluster or role, or not a member's certificate. */
  | "foreign-member"
  /** Another member than the one that we dialed. */
  | "wrong-node"
  /** An operator has revoked the member's host. */
  | "revoked"
  /** The handshake failed for another reason: random data, plaintext, or the other end gave up. */
  | "handshake-failed";

export type Authenticated = { readonly node: NodeId } | { readonly refused: StreamRefusal };

/** Why the certificate of the member that we dialed is refused. */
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
   * Uses these credentials for new streams. True if the trusted authorities have changed: open streams may then have to be
   * closed, see `isTrusted`.
   */
  replace(credentials: Credentials): boolean {
    const { ca } = this.#credentials;
    this.#credentials = credentials;
    this.#dialContext = undefined;
    if (ca === credentials.ca) return false;
    this.#authorities = authoritiesIn(credentials);
    return true;
  }

  /** Refuses these members from now on. Their open streams have to be closed, see `isRevoked`. */
  shutOut(nodes: readonly NodeId[]): void {
    this.#revoked = new Set(nodes);
  }

  isRevoked(certificate: X509Certificate): boolean {
    return this.#revoked.has(memberNameOf(certificate)?.node ?? "");
  }

  /**
   * Whether an authority that is trusted now has signed this certificate. Removing an authority must also end the open streams of
   * its members. False for a certificate signed by an intermediate one: a new handshake then checks the whole chain.
   */
  isTrusted(certificate: X509Certificate): boolean {
    return this.#authorities.some((it) => certificate.checkIssued(it) && certificate.verify(it.publicKey));
  }

  /** The options of a listener. After `replace`, they have to be passed to `setSecureContext`. */
  serverOptions(): ServerOptions {
    return { ...this.#context(), requestCert: true, rejectUnauthorized: true };
  }

  /** The member at the other end. The socket's handshake is complete, so its chain has been verified. */
  authenticate(socket: Duplex): Authenticated {
    const certificate = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
    return this.#checkMember(certificate);
  }

  /** Ends with an error, before a byte is sent, if another member answers, or none. */
  dial({ host, port, node }: Dial): TLSSocket {
    this.#dialContext ??= createSecureContext(this.#context());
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

  #context(): SecureContextOptions {
    const { ca, certificate, key } = this.#credentials;
    return { ca, cert: certificate, key, minVersion: "TLSv1.3", secureOptions: constants.SSL_OP_NO_TICKET };
  }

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

/** Why our listener refused the handshake. */
export function refusalOf(thrown: NodeJS.ErrnoException, socket: TLSSocket): StreamRefusal {
  const code = String(socket.authorizationError ?? thrown.code);
  if (code.endsWith("CERT_HAS_EXPIRED")) return "expired";
  if (code.endsWith("CERT_NOT_YET_VALID")) return "not-yet-valid";
  if (code === "ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE") return "no-certificate";
  if (code === "ERR_SSL_UNSUPPORTED_PROTOCOL") return "old-tls";
  return isUnverified(socket) ? "untrusted" : "handshake-failed";
}

/** Why we refused the member that we dialed; undefined if the other end gave up. */
export function dialRefusalOf(thrown: Error, socket: TLSSocket | undefined): StreamRefusal | undefined {
  if (thrown instanceof RefusedError) return thrown.refused;
  return socket !== undefined && isUnverified(socket) ? refusalOf(thrown, socket) : undefined;
}

function isUnverified({ authorizationError }: TLSSocket): boolean {
  // Node's types say `Error`, but it is the verifier's error code, or null without an error.
  return authorizationError !== undefined && authorizationError !== null;
}
