/**
 * Chooses the connection pool for a request that this process sends to an agent. All plain HTTP requests share one
 * pool. Over HTTPS, TLS verifies the server's chain and host name, and `judgeCertificate` then checks its cluster and
 * revocation. For example, a request for `iad` is never sent to a server with a certificate of `fra`.
 */
import { X509Certificate } from "node:crypto";
import type { ConnectionOptions, DetailedPeerCertificate, PeerCertificate, SecureContext, TLSSocket } from "node:tls";
import { must } from "@patina/base";
import { judgeCertificate, ParsedCertificate } from "@patina/security/judge";
import { hostNow } from "@patina/system";
import { Connections } from "./client-connections.ts";
import { currentIdentity } from "./client-identity.ts";
import { expectedNameAt } from "./client-url-overrides.ts";

/** The TLS contexts and connection pools for one set of CAs. They are replaced when the CAs change. */
interface TrustedCas {
  /** The fleet's own CAs, as PEM. */
  readonly authorities: string;
  readonly certificates: readonly X509Certificate[];
  /** Trusts only `authorities`. Both contexts are created at their first use. */
  fleetContext?: SecureContext;
  /** Also trusts the public CAs. */
  publicContext?: SecureContext;
  /** One pool for each cluster and expected host name, because a connection is checked for only one of each. */
  readonly pools: Map<string, Connections>;
}

export const plaintextPool = new Connections();
const NO_FLEET_CAS = "";
let currentCas: TrustedCas | undefined;
/** Every open HTTPS connection, including WebSockets, with a function that says why it has to close. */
const openConnections = new Map<TLSSocket, () => string | undefined>();

/**
 * Returns the connection pool for the URL of an agent of `cluster`. Its connections are reused until the trusted CAs
 * change.
 */
export function connectionsTo(api: string, cluster = currentIdentity()?.clusterOf?.(api)): Connections {
  if (!api.startsWith("https:")) return plaintextPool;
  const cas = trustedCas();
  // Behind a tunnel, the URL may say `localhost`, so the certificate is checked against the agent's real host name.
  const expectedName = expectedNameAt(api);
  const poolKey = `${cluster} ${expectedName}`;
  const pool =
    cas.pools.get(poolKey) ??
    new Connections({ settings: () => tlsSettings(cas, expectedName), admit: (socket) => admit(socket, cluster, cas) });
  cas.pools.set(poolKey, pool);
  return pool;
}

/** Closes the connections, whether idle or in use, whose server has been revoked or whose CA is no longer trusted. */
export function closeDistrustedConnections(): void {
  for (const [socket, whyDistrusted] of openConnections) {
    const reason = whyDistrusted();
    if (reason !== undefined) socket.destroy(new Error(reason));
  }
}

/** Throws unless the server is acceptable. `handshakeCas` are the CAs with which TLS has verified it. */
function admit(socket: TLSSocket, cluster: string | undefined, handshakeCas: TrustedCas): void {
  const [first, ...issuers] = chainOf(socket);
  const leaf = must(first, "a verified server has a certificate");
  // Dates count as of the handshake, and by the clock that TLS has used. A working connection then survives both a jump
  // of the clock and the expiry of a certificate that its server has since renewed.
  const openedMs = hostNow().wallMs;
  const isRevoked = (id: string): boolean => currentIdentity()?.isRevoked?.(id) === true;
  const judge = ({ certificates }: TrustedCas) =>
    judgeCertificate(
      leaf,
      { kind: "server", cluster, issuers },
      { authoritiesOf: () => certificates, isRevoked },
      openedMs,
    );
  const atHandshake = judge(handshakeCas);
  if ("refused" in atHandshake) throw new Error(atHandshake.refused);
  openConnections.set(socket, () => {
    const verdict = judge(trustedCas());
    if ("refused" in verdict) return verdict.refused;
    return atHandshake.hasKnownCa && !verdict.hasKnownCa ? "its CA is no longer trusted" : undefined;
  });
  socket.once("close", () => openConnections.delete(socket));
}

function trustedCas(): TrustedCas {
  const authorities = currentIdentity()?.authorities() ?? currentCas?.authorities ?? NO_FLEET_CAS;
  if (currentCas?.authorities !== authorities)
    currentCas = { authorities, certificates: certificatesIn(authorities), pools: new Map() };
  return currentCas;
}

/**
 * Yields the TLS settings to try, in order. Parsing the public CAs blocks the thread for 40 ms, so they are tried only
 * if the fleet's own CAs cannot verify the server.
 */
function* tlsSettings(cas: TrustedCas, expectedName: string | undefined): Generator<ConnectionOptions, void, void> {
  const tls = process.getBuiltinModule("node:tls");
  const checkServerIdentity = (host: string, certificate: PeerCertificate): Error | undefined =>
    tls.checkServerIdentity(expectedName ?? host, certificate);
  const { authorities } = cas;
  if (authorities === NO_FLEET_CAS) {
    yield { checkServerIdentity }; // Node's default CAs apply.
    return;
  }
  cas.fleetContext ??= tls.createSecureContext({ ca: authorities });
  yield { checkServerIdentity, secureContext: cas.fleetContext };
  cas.publicContext ??= tls.createSecureContext({ ca: [...tls.rootCertificates, authorities] });
  yield { checkServerIdentity, secureContext: cas.publicContext };
}

/**
 * Returns the server's certificate, followed by its issuers. Node links them by name only, so the chain is cut where a
 * signature is wrong.
 */
function chainOf(socket: TLSSocket): ParsedCertificate[] {
  const chain: ParsedCertificate[] = [];
  let link: Partial<DetailedPeerCertificate> | undefined = socket.getPeerCertificate(true);
  while (link?.raw !== undefined) {
    const certificate = new X509Certificate(link.raw);
    if (chain.at(-1)?.isIssuedBy(certificate) === false) break;
    chain.push(new ParsedCertificate(certificate));
    link = link.issuerCertificate === link ? undefined : link.issuerCertificate;
  }
  return chain;
}

function certificatesIn(pem: string): X509Certificate[] {
  return (pem.match(/-----BEGIN [^-]*CERTIFICATE-----[^-]+-----END [^-]+-----/g) ?? []).flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      return []; // TLS does not trust a damaged CA either, and reports its servers as unverified.
    }
  });
}
