/**
 * Implements the host's side of `patina join URL --token TOKEN`, which makes this host a worker. It creates a private
 * key, and sends an application with the join token to a signer, which is a worker that issues certificates. It then
 * returns the certificate, keys and configuration from the response. The command is safe to run again, for example at
 * every boot.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { keyFileNameIn } from "@patina/backup";
import { type AppError, asAppError } from "@patina/base";
import { enrolledPaths } from "@patina/daemon";
import { createMemberKey, readJoinToken, readSecret, readSecurity, validityProblem } from "@patina/security";
import { systemNow } from "@patina/system";
import {
  type Enrolment,
  nodeIdFromKey,
  assertNoOtherNode,
  chooseWorkerName,
  chooseAddress,
  choosePorts,
  isLocalAddress,
} from "./applicant.ts";
import { installKeys, removeOtherStoreKeys, repairKeyModes } from "./enrolled-keys.ts";
import { checkPorts } from "./fleet-growth.ts";
import { enrolledBundleFor } from "./join-bundle.ts";
import { requestCertificate } from "./request-certificate.ts";
import { type Accepted, SIGNER_SPECIFIC_CODES, TRANSIENT_CODES } from "./signer-requests.ts";
import type { Received } from "./staging.ts";

/**
 * Enrols this host. A host that has enrolled before keeps its key, and therefore its node id. If the signer rejects the
 * application, no file is replaced.
 */
export async function enrol(enrolment: Enrolment): Promise<Received> {
  const token = await readJoinToken(enrolment.token);
  const { region: cluster } = token;
  const home = resolve(enrolment.data, cluster);
  const paths = enrolledPaths(join(home, "tls"));
  const config = resolve(enrolment.etc, `${cluster}.toml`);
  repairKeyModes(home);
  const key = existsSync(paths.key) ? await readSecret(paths.key, "this host's key") : await createMemberKey();
  const node = nodeIdFromKey(key, paths.key);
  assertNoOtherNode(enrolment, cluster, node);
  const applicant = { token, key, name: chooseWorkerName(enrolment, config), address: chooseAddress(enrolment, home) };

  // Bad files count as missing, because enrolling replaces them.
  const existingSecurity = await readSecurity(paths, cluster, "regional").catch(() => undefined);
  const hasEnrolledBefore = existsSync(config) && existingSecurity !== undefined;
  const hasValidCertificate =
    hasEnrolledBefore && validityProblem(existingSecurity.credentials, systemNow().wallMs) === undefined;

  let accepted: Accepted;
  try {
    // Send even an expired token, because only a signer knows whether the token has been extended.
    accepted = await requestCertificate(enrolment, applicant, { hasValidCertificate });
  } catch (thrown) {
    if (!hasEnrolledBefore) throw thrown;
    const explanation = await whyFailureIsHarmless(asAppError(thrown), hasValidCertificate);
    if (explanation === undefined) throw thrown;
    enrolment.tell(explanation);
    return { cluster };
  }

  const { name } = applicant;
  const { address, fleet } = accepted;
  // Read the backup store's key from `accepted.fleet`, because older signers do not set `accepted.checkpoint_key`.
  const { checkpoint_key: storeKey } = fleet;
  const writeTo = (dir: string): void =>
    installKeys(dir, { ...accepted, checkpoint_key: storeKey }, applicant, existingSecurity?.credentials);
  // A new key is saved at once, so that the host applies as the same node after an interruption.
  if (!hasEnrolledBefore) writeTo(home);
  const host = { cluster, name, address, ports: choosePorts(enrolment, config) };
  checkPorts([host], fleet);
  const keyName = storeKey === undefined ? undefined : keyFileNameIn(storeKey);
  const bundle = { ...enrolledBundleFor(fleet, host, keyName), register: fleet.register };
  const finish = (): void => {
    removeOtherStoreKeys(home, keyName);
    enrolment.tell(`This host is the worker ${name} of ${cluster}, at ${address}, as node ${node}.`);
  };
  return { cluster, bundle, enrolledKeys: { writeTo, finish } };
}

/**
 * Returns a message for the operator if a previously enrolled host can go on with its existing files, or undefined if
 * `join` must fail. `join` may run at every boot, long after its token has expired. A rejected token is harmless then,
 * because the agent renews its own certificate, even an expired certificate.
 */
async function whyFailureIsHarmless(
  { code, message, details }: AppError,
  hasValidCertificate: boolean,
): Promise<string | undefined> {
  // The signer sets `runs_at` if this node is already running at another address.
  if (await isLocalAddress(details?.["runs_at"]))
    return "This host's agent is already running at another of the host's addresses, and keeps that address. To change it, stop the agent and join again.";
  const isTokenRejected = code === "join-token-refused";
  const isSignerDown = TRANSIENT_CODES.has(code);
  // A misconfigured signer is untrusted, is switched off, or has invalid settings. Unlike an outage, such a fault does
  // not pass by itself, so the host can ignore the fault only while its current certificate is valid.
  const isSignerMisconfigured = !isSignerDown && SIGNER_SPECIFIC_CODES.has(code);
  const isHarmless = isTokenRejected || isSignerDown || (isSignerMisconfigured && hasValidCertificate);
  return isHarmless ? `This host has enrolled before, and keeps its files: ${message}` : undefined;
}
