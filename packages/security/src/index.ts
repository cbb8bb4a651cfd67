/**
 * The `security` package authenticates members and API clients. It provides encrypted datagrams, certificates for
 * streams and signed requests, and reads the files with their keys. It must not decide what a client is allowed to do,
 * because permissions belong to the `api` and `contract` packages.
 */
export {
  type Authority,
  certifyKey,
  createAuthority,
  createMemberKey,
  issueCertificate,
  issueClientCertificate,
  type KeyPair,
  openAuthority,
  openAuthorityFile,
  type Validity,
} from "./certificates/authority.ts";
export {
  authoritiesIn,
  type Credentials,
  expiryOf,
  issuingCaFingerprint,
  fingerprintsOf,
  parseCredentials,
  validityProblem,
} from "./certificates/credentials.ts";
export { dialRefusalOf, MemberTls, type Peer, refusalOf } from "./certificates/member-tls.ts";
export {
  authorityClusterOf,
  clientNameOf,
  clientUri,
  hasSignerUri,
  hostNamesOf,
  isSignersAuthority,
  type MemberName,
  memberNameOf,
  memberUri,
  type Role,
  sharedNameOf,
} from "./certificates/member-name.ts";
export { parseCertificate } from "./certificates/parse-certificate.ts";
export { PACKET_BYTES_MAX, SEAL_BYTES } from "./datagrams/packet.ts";
export { Sealer, type SealerOptions } from "./datagrams/sealer.ts";
export {
  type EnrolmentRequest,
  nodeOfKey,
  readEnrolmentRequest,
  signEnrolmentRequest,
} from "./enrolment/enrolment-request.ts";
export { canonicalHost, isInNetwork, MACHINE_NAME } from "./enrolment/host-names.ts";
export {
  idInJoinToken,
  type JoinToken,
  readJoinToken,
  assertJoinTokenNotExpired,
  signJoinToken,
} from "./enrolment/join-token.ts";
export {
  readSecret,
  readSecurity,
  securityFingerprint,
  type Security,
  type SecurityPaths,
} from "./files/security-files.ts";
export {
  installKey,
  isEarlierRing,
  type Keyring,
  newestEpoch,
  newKeyring,
  removeOldKeys,
  useNewestKey,
} from "./keyring/keyring.ts";
export { formatKeyring, parseKeyring } from "./keyring/keyring-text.ts";
export { type Authorities, type ReadAuthorities, readAuthorities } from "./requests/authorities.ts";
export { certificateId, hostId, hostOf, tokenId } from "./certificates/credential-ids.ts";
export { extensionOf, type Grant, verifyGrant, takeoverOf, signGrant } from "./requests/grant.ts";
export { type AuthoritiesOf, judgeCertificate, ParsedCertificate } from "./certificates/judge.ts";
export {
  isIdentity,
  type Addressee,
  portOfUrl,
  readIdentity,
  type SignedIdentity,
  signIdentity,
} from "./requests/identity.ts";
export { ageProblemOf, leafOf, type SignedRequest, signRequest, verifyRequest } from "./requests/signed-request.ts";
export { SigningClock } from "./requests/signing-clock.ts";
