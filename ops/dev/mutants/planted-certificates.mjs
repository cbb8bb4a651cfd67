/** Planted bugs in the checks of callers' and servers' certificates. */
const IDENTIFY = "packages/api/src/access/identify";
const OUTGOING = "packages/daemon/src/access/outgoing.test.ts";

const FINGERPRINT_AS_HEADER = {
  file: `${IDENTIFY}.ts`,
  from: "const signed = this.#identities.get(authorization);",
  to: "const seen = this.#certificates.get(authorization);\n if (seen) return certificateCaller(seen, this.#options);\n const signed = this.#identities.get(authorization);",
};

export const PLANTED_CERTIFICATES = [
  {
    name: "a header is looked up among the cached certificates' fingerprints",
    ...FINGERPRINT_AS_HEADER,
    test: `${IDENTIFY}.test.ts`,
  },
  {
    name: "holders: a public fingerprint is a credential",
    ...FINGERPRINT_AS_HEADER,
    test: "ops/e2e/src/security/holders.network.proof.test.ts",
    complaint: /Public certificates, or the ids and hashes of tokens \(a stranger\)/,
  },
  {
    name: "an agent calls a revoked server",
    file: "packages/api/src/client-pools.ts",
    from: "currentIdentity()?.isRevoked?.(id) === true",
    to: 'id === ""',
    test: OUTGOING,
  },
  {
    name: "a pooled connection outlasts its server's revocation",
    file: "packages/daemon/src/access/access.ts",
    from: "this.revocations.onNewRevocations(closeDistrustedConnections);",
    to: "",
    test: OUTGOING,
  },
  {
    name: "a removed host renews a certificate that has not expired",
    file: "packages/features/src/enrolment/signer.ts",
    from: "checkNotRemoved(node,",
    to: "if (trust.nowMs >= expiryOf(leaf)) checkNotRemoved(node,",
    test: "packages/features/src/enrolment/signer.test.ts",
  },
  {
    name: "a rotation looks for enrolled hosts only through signers",
    file: "packages/provisioning/src/hosts/rotation.ts",
    from: "it.cluster === cluster).map(apiOf)",
    to: "it.cluster === cluster && it.signer === true).map(apiOf)",
    test: "ops/e2e/src/security/stolen-signer.proof.test.ts",
  },
  {
    name: "the other agent on a stolen host gets a join bundle",
    file: "ops/cli/src/commands/fleet/delivery.ts",
    from: "if (!admitToDelivery(machine)) continue;",
    to: "admitToDelivery(machine);",
    test: "ops/e2e/src/setup/fleet-settings.proof.test.ts",
  },
];
