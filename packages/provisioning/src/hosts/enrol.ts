/**
 * Implements the host's side of `patina join URL --token TOKEN`, which makes this host a worker. It creates a private
 * key, and sends an application with the join token to a signer, which is a worker that issues certificates. It then
 * installs the certificate, keys and configuration from the response. The command is safe to run again, for example at
 * every boot.
 */
import { createPublicKey } from "node:crypto";
import { lookup } from "node:dns/promises";
import { existsSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { AppError, asAppError, type ErrorCode, messageOf, type NodeId, Rng } from "@patina/base";
import { API } from "@patina/contract";
import { callSigner, enrolledPaths, loadConfig } from "@patina/daemon";
import { DataDir } from "@patina/data-dir";
import { keyFileNameIn } from "@patina/backup";
import {
  canonicalHost,
  createMemberKey,
  type JoinToken,
  MACHINE_NAME,
  nodeOfKey,
  readJoinToken,
  readSecret,
  readSecurity,
  signEnrolmentRequest,
  validityProblem,
} from "@patina/security";
import { newSeed, systemNow, undoGroupWrite } from "@patina/system";
import { z } from "zod";
import { GIVEN_ADDRESS, installKeys, removeOtherStoreKeys } from "./enrolled-keys.js";
import { planSchema } from "./fleet-dir.js";
import { type Directories, type Installed, installJoinBundle } from "./install.js";
import { enrolledBundleFor, type JoinBundle } from "./join-bundle.js";

export interface Enrolment extends Directories {
  /** The signers' URLs, in the order in which they are tried. */
  readonly urls: readonly string[];
  readonly token: string;
  /** The worker's name. It defaults to the name from an earlier `join`, or else to `hostname`. */
  readonly name: string | undefined;
  readonly hostname: string;
  /**
   * The host's address. It defaults to the one given to an earlier `join`, or else the one from which it reaches the
   * signer.
   */
  readonly address: string | undefined;
  /**
   * How long to keep retrying while signers are down, the clock is behind, or a member still has the name or address.
   */
  readonly waitMs: number;
  readonly tell: (text: string) => void;
}

const RETRY_FIRST_MS = 1000;
const RETRY_MAX_MS = 30_000;
/** Errors that may go away after a while. */
const TRANSIENT_CODES: ReadonlySet<ErrorCode> = new Set(["agent-unreachable", "not-ready", "too-many"]);
/** Errors after which it is worth trying another signer. */
const SIGNER_SPECIFIC_CODES: ReadonlySet<ErrorCode> = new Set([
  ...TRANSIENT_CODES,
  "signer-untrusted",
  "switched-off",
  "config-invalid",
]);

/** The schema of a signer's response: the same certificate and keys as in a renewal, and the fleet's settings. */
const enrolledDocument = () =>
  API.renew.answer().extend({ fleet: planSchema.extend({ checkpoint_key: z.string().optional() }) });

interface Applicant {
  readonly token: JoinToken;
  readonly key: string;
  readonly name: string;
  /** Undefined to use the address from which this host reaches the signer. */
  readonly address: string | undefined;
}

type Accepted = z.infer<ReturnType<typeof enrolledDocument>> & { readonly address: string };

/** A host that has enrolled before keeps its key, and therefore its node id. If it is rejected, no file is replaced. */
export async function enrol(enrolment: Enrolment): Promise<Installed & Pick<JoinBundle, "cluster" | "register">> {
  const token = await readJoinToken(enrolment.token);
  const { region: cluster } = token;
  const home = resolve(enrolment.data, cluster);
  const paths = enrolledPaths(join(home, "tls"));
  const config = resolve(enrolment.etc, `${cluster}.toml`);
  // Kubernetes makes the files of a mounted volume writable by their group, which is not accepted for keys.
  undoGroupWrite(join(home, "tls"));
  const key = existsSync(paths.key) ? await readSecret(paths.key, "this host's key") : await createMemberKey();
  const node = nodeOf(key, paths.key);
  assertNoOtherNode(enrolment, cluster, node);
  const applicant = { token, key, name: nameOf(enrolment, config), address: addressOf(enrolment, home) };
  const existingSecurity = await readSecurity(paths, cluster, "regional").catch(() => undefined); // Enrolling replaces bad files.
  const hasFiles = existsSync(config) && existingSecurity !== undefined;
  const hasValidCertificate =
    hasFiles && validityProblem(existingSecurity.credentials, systemNow().wallMs) === undefined;
  let accepted: Accepted;
  try {
    // Send even an expired token, because only a signer knows whether it has been extended. A host with a valid
    // certificate does not wait out an outage of the signers, but only for its name or address to become free.
    accepted = await applyWithRetries(enrolment, applicant, hasValidCertificate ? isHeldByMember : isTransient);
  } catch (thrown) {
    // Tolerate some errors if the host has enrolled before, because the same command may run at every boot, long after
    // its token has expired. The agent then renews its certificate itself, even an expired one.
    const { code, message, details } = asAppError(thrown);
    // The signer sets `runs_at` if this node is already running at another address.
    if (hasFiles && (await isOfThisHost(details?.["runs_at"]))) {
      enrolment.tell(
        "This host's agent is already running at another of the host's addresses, and keeps that address. To change it, stop the agent and join again.",
      );
      return { cluster, config, isKept: false, isNew: false };
    }
    const isTolerated =
      code === "join-token-refused" || (hasValidCertificate ? SIGNER_SPECIFIC_CODES : TRANSIENT_CODES).has(code);
    if (!hasFiles || !isTolerated) throw thrown;
    enrolment.tell(`This host has enrolled before, and keeps its files: ${message}`);
    return { cluster, config, isKept: false, isNew: false };
  }
  const { name } = applicant;
  const { address, fleet } = accepted;
  // A signer of an earlier release sends the checkpoint key only inside `fleet`.
  const { checkpoint_key: storeKey } = fleet;
  installKeys(home, { ...accepted, checkpoint_key: storeKey }, applicant, existingSecurity?.credentials);
  const keyName = storeKey === undefined ? undefined : keyFileNameIn(storeKey);
  const installed = installJoinBundle(enrolledBundleFor(fleet, { cluster, name, address }, keyName), enrolment);
  removeOtherStoreKeys(home, keyName);
  enrolment.tell(`This host is the worker ${name} of ${cluster}, at ${address}, as node ${node}.`);
  return { ...installed, cluster, register: fleet.register };
}

/**
 * Whether an address belongs to this host. A signer cannot tell a host with a second address from a copy of its disk.
 */
async function isOfThisHost(address: unknown): Promise<boolean> {
  if (typeof address !== "string") return false;
  const resolvedAddresses = await lookup(address, { all: true }).catch(() => []); // A name that fails here is not this host's.
  const interfaceIps = Object.values(networkInterfaces()).flatMap((all = []) => all.map((it) => it.address));
  return resolvedAddresses.some((it) => interfaceIps.includes(it.address));
}

function nodeOf(key: string, path: string): NodeId {
  try {
    return nodeOfKey(createPublicKey(key));
  } catch (cause) {
    throw new AppError("config-invalid", `${path} is damaged: ${messageOf(cause)}`, {
      cause,
      hint: "To enrol this host as a new node, delete its data directory.",
    });
  }
}

/** Throws `data-dir-foreign` if this host was set up from a join bundle, or has the data directory of another node. */
function assertNoOtherNode({ etc, data }: Directories, cluster: string, node: NodeId): void {
  const bundleKeysDir = join(etc, "tls", cluster);
  const nodeDir = join(data, cluster, "node");
  let foreignDir: string | undefined;
  if (existsSync(join(bundleKeysDir, "member.crt"))) foreignDir = bundleKeysDir;
  else if ((DataDir.nodeIdIn(nodeDir) ?? node) !== node) foreignDir = nodeDir;
  if (foreignDir === undefined) return;
  throw new AppError("data-dir-foreign", `${foreignDir} belongs to a node that has not enrolled with this host's key`, {
    hint: `A host that was added with \`patina fleet add\` joins with its join bundle. To enrol it as a new node, remove it from the fleet, and delete ${bundleKeysDir} and ${nodeDir}.`,
  });
}

function nameOf({ name, hostname }: Enrolment, config: string): string {
  const previousName = existsSync(config)
    ? loadConfig(config, {}, z.looseObject({ worker: z.string().optional() })).worker
    : undefined;
  const chosen = name ?? previousName ?? hostname.replace(/\..*/, "");
  if (MACHINE_NAME.test(chosen)) return chosen;
  throw new AppError("bad-request", `${chosen} cannot be a worker's name`, {
    hint: "Give --name up to 63 letters, digits, dots or dashes.",
  });
}

/** Returns the normalised `--address` of this run or of an earlier one, or undefined if none was ever given. */
function addressOf(enrolment: Enrolment, home: string): string | undefined {
  const addressFile = join(home, "tls", GIVEN_ADDRESS);
  const { address = existsSync(addressFile) ? readFileSync(addressFile, "utf8").trim() : undefined } = enrolment;
  const host = address === undefined ? undefined : canonicalHost(address);
  if (address === undefined || host !== undefined) return host;
  throw new AppError("bad-request", `--address ${address}: must be a name or an address without a port`);
}

/**
 * Tries the signers in rounds. The pauses grow and are randomised, so that waiting hosts do not all hit a restarted
 * signer at once.
 */
async function applyWithRetries(
  { urls, token, waitMs, tell }: Enrolment,
  applicant: Applicant,
  shouldRetry: (error: AppError) => boolean,
): Promise<Accepted> {
  const rng = new Rng(newSeed());
  const endMs = systemNow().monotonicMs + waitMs;
  let reportedCode: ErrorCode | undefined;
  for (let pauseMs = RETRY_FIRST_MS; ; pauseMs = Math.min(RETRY_MAX_MS, pauseMs * 2)) {
    const errors: AppError[] = [];
    for (const url of urls) {
      try {
        return await ask(url, token, applicant);
      } catch (thrown) {
        const error = asAppError(thrown);
        if (!SIGNER_SPECIFIC_CODES.has(error.code) && !isHeldByMember(error)) throw error;
        errors.push(error);
        // Do not try another signer, which could accept only if it had lost contact with that member.
        if (isHeldByMember(error)) break;
      }
    }
    const transient = errors.find(isHeldByMember) ?? errors.find(isTransient);
    const leftMs = endMs - systemNow().monotonicMs;
    if (transient === undefined || !shouldRetry(transient) || leftMs <= 0) throw asAppError(transient ?? errors[0]);
    if (transient.code !== reportedCode)
      tell(`${transient.message}. Trying again for ${Math.ceil(leftMs / 1000)} s. ${transient.hint ?? ""}`.trimEnd());
    reportedCode = transient.code;
    await delay(Math.min(leftMs, pauseMs * (0.5 + rng.float() / 2)));
  }
}

/**
 * Whether waiting may help. That includes a clock that is behind, because a host that has just booted may not have set
 * it yet.
 */
function isTransient(error: AppError): boolean {
  return TRANSIENT_CODES.has(error.code) || isHeldByMember(error) || error.details?.["clock"] === "behind";
}

/** A name or an address becomes free when the member that has it stops, or the region notices its death. */
function isHeldByMember({ code, details }: AppError): boolean {
  return (code === "address-refused" || code === "name-taken") && details?.["member"] !== undefined;
}

/** Applies to one signer. The body is built after connecting, because the default address is the connection's own. */
async function ask(
  url: string,
  tokenText: string,
  { token, key, name, address: wanted }: Applicant,
): Promise<Accepted> {
  let address = "";
  const answer = await callSigner({
    url,
    path: API.enrol.path,
    region: token.region,
    authorityKeys: [token.authorityKey],
    body: async (localAddress) => {
      address = wanted ?? canonicalHost(localAddress) ?? localAddress;
      return signEnrolmentRequest({ token: tokenText, name, address }, key);
    },
  });
  return { ...enrolledDocument().parse(answer), address };
}
