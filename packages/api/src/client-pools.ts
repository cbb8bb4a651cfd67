/**
 * Chooses the connection pool for a request that this process sends to an agent. All plain HTTP requests share one
 * pool. An HTTPS pool verifies its servers with the certificate authorities (CAs) that this process trusts, and also
 * checks their cluster. For example, a request with a token for `iad` is never sent to a server with a certificate of
 * `fra`.
 */
import type { ConnectionOptions, DetailedPeerCertificate, PeerCertificate, SecureContext } from "node:tls";
import { Connections } from "./client-connections.js";
import { currentIdentity } from "./client-identity.js";
import { expectedNameAt } from "./client-url-overrides.js";

/** The TLS contexts and connection pools for one set of CAs. They are replaced when the CAs change. */
interface TrustedCas {
  /** The fleet's own CAs, as PEM. */
  readonly authorities: string;
  /** Trusts only `authorities`. Both contexts are created at their first use. */
  fleetContext?: SecureContext;
  /** Also trusts the public CAs. */
  publicContext?: SecureContext;
  /**
   * One pool for each cluster and expected host name, because a server's certificate is checked only when a connection
   * opens.
   */
  readonly pools: Map<string, Connections>;
}

export const plaintextPool = new Connections();
const NO_FLEET_CAS = "";
let currentCas: TrustedCas | undefined;

/** Returns the connection pool for an agent's URL. Its connections are reused until the trusted CAs change. */
export function connectionsTo(api: string): Connections {
  if (!api.startsWith("https:")) return plaintextPool;
  const identity = currentIdentity();
  const authorities = identity?.authorities() ?? currentCas?.authorities ?? NO_FLEET_CAS;
  if (currentCas?.authorities !== authorities) currentCas = { authorities, pools: new Map() };
  const cluster = identity?.clusterOf?.(api);
  // Behind a tunnel, the URL may say `localhost`, so the certificate is checked against the agent's real host name.
  const expectedName = expectedNameAt(api);
  // The pool must keep these CAs, even if `currentCas` is replaced later.
  const poolCas = currentCas;
  const poolKey = `${cluster} ${expectedName}`;
  const pool = poolCas.pools.get(poolKey) ?? new Connections(() => tlsSettingsToTry(poolCas, cluster, expectedName));
  poolCas.pools.set(poolKey, pool);
  return pool;
}

/**
 * Yields the TLS settings to try, in order. Parsing the public CAs blocks the thread for 40 ms, so they are tried only
 * if the fleet's own CAs cannot verify the server.
 */
function* tlsSettingsToTry(
  cas: TrustedCas,
  cluster: string | undefined,
  expectedName: string | undefined,
): Generator<ConnectionOptions, void, void> {
  const tls = process.getBuiltinModule("node:tls");
  const checkServerIdentity = (host: string, certificate: PeerCertificate): Error | undefined => {
    // A cluster's credential must not be sent to a server of another cluster. Without `cluster`, any is accepted.
    const certifiedClusters = clustersInChain(certificate as DetailedPeerCertificate);
    const other = cluster === undefined ? undefined : certifiedClusters.find((it) => it !== cluster);
    if (other === undefined) return tls.checkServerIdentity(expectedName ?? host, certificate);
    return new Error(`its certificate is from ${other}, so it gets no credential for ${cluster}`);
  };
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
 * Returns the clusters that a certificate and its CAs name. A load balancer's certificate from an outside CA names
 * none.
 */
function clustersInChain(certificate: DetailedPeerCertificate): string[] {
  const { subjectaltname = "", issuerCertificate: issuer } = certificate as Partial<DetailedPeerCertificate>;
  // For example, `URI:patina://iad/regional/<node id>` names the cluster `iad`.
  const named = [...subjectaltname.matchAll(/URI:"?patina:\/\/([^/,"]+)/g)].flatMap(([, name]) => name ?? []);
  const isEndOfChain = issuer === undefined || issuer === certificate;
  return isEndOfChain ? named : [...named, ...clustersInChain(issuer)];
}
