/**
 * Checks the checkpoint store, where a cluster keeps its backups, with the certificate and Unix user that the agent
 * will have. How strict the check is depends on who runs it. An operator wants to hear of every fault. But `patina
 * join` should not reject a host whose agent could start anyway, for example by copying the data from a running seed
 * (a member that its configuration lists). A tolerated fault becomes a "note", which does not fail the check.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { useIdentity } from "@patina/api/client";
import { ownershipEvidenceOf, isAnyRunning } from "@patina/backup";
import { messageOf } from "@patina/base";
import { DATABASE_FILE, isOutage } from "@patina/checkpoint";
import type { DaemonConfig } from "@patina/daemon";
import { type Credentials, signIdentity } from "@patina/security";
import { systemNow } from "@patina/system";
import { catchAsFindings, type Finding, note } from "../finding.ts";
import { userOfUnit } from "../hosts/agent-user.ts";
import { DEFAULT_DIRECTORIES } from "../hosts/install.ts";
import { hasSystemd } from "../hosts/systemd.ts";
import { agentServiceOf } from "../hosts/units.ts";
import { checkStore, type MemberConfig } from "./checkpoint-store.ts";
import type { AccessTest } from "./directory-store.ts";
import { otherSeeds } from "./network.ts";

/**
 * Who runs the check: an operator (`check`), or `patina join`. With `join-with-units` and `join-in-foreground`,
 * `patina join` will also start the agent afterwards.
 */
export type Purpose = "check" | "join" | "join-with-units" | "join-in-foreground";

/** What the earlier checks have read. Each field is undefined if its settings are invalid. */
interface ParsedSetup {
  readonly memberConfig: MemberConfig | undefined;
  readonly dataConfig: Pick<DaemonConfig, "node_dir"> | undefined;
  /** Also undefined if the agent uses no TLS. */
  readonly credentials: Credentials | undefined;
  /** Whether the agent already has the same store settings, so that a restart cannot make an outage worse. */
  readonly isStoreUnchanged: boolean;
}

/** `file` is the path of the agent's configuration. */
export async function checkStoreAsAgent(
  file: string,
  purpose: Purpose,
  storeConfig: Pick<DaemonConfig, "cluster" | "checkpoint">,
  { memberConfig, dataConfig, credentials, isStoreUnchanged }: ParsedSetup,
): Promise<readonly Finding[]> {
  const stopActingAsAgent = actAs(credentials);
  const isJoining = purpose !== "check";
  const seeds = isJoining && memberConfig !== undefined ? otherSeeds(memberConfig.gossip) : [];
  const canCopyFromSeed = await isAnyRunning(seeds);

  // The check compares the store's owner with this fleet's identity, to detect another fleet's backups. The identity is
  // the fleet's CAs, or "plaintext" without TLS. If the certificate is unreadable, the identity is unknown.
  const usesNoTls = memberConfig !== undefined && memberConfig.gossip.tls === undefined;
  const fleetIdentity = usesNoTls || credentials !== undefined ? ownershipEvidenceOf(credentials) : undefined;

  const hasData = dataConfig !== undefined && existsSync(join(dataConfig.node_dir, DATABASE_FILE));
  // With `bootstrap`, an agent that has neither a database nor a running seed restores its data from the store.
  const isStoreOnlySource = !canCopyFromSeed && !hasData && storeConfig.checkpoint?.bootstrap === true;
  const accessTest = (): AccessTest => accessTestOf(file, storeConfig.cluster.name, purpose, isStoreOnlySource);

  const findings = await catchAsFindings("checkpoint store", async () => {
    const config = { ...storeConfig, ...dataConfig };
    // "long" and "none" say how long to retry. An agent that can start without its store need not wait out an outage.
    const hasOwnCopy = isStoreUnchanged && hasData;
    if (!canCopyFromSeed && !hasOwnCopy) return checkStore(config, memberConfig, fleetIdentity, "long", accessTest);
    const reason = hasOwnCopy ? "The store's settings are unchanged" : "The agent copies from the members";
    return checkStore(config, memberConfig, fleetIdentity, "none", accessTest).catch((thrown: unknown) =>
      noteOutage(thrown, reason),
    );
  });
  stopActingAsAgent();
  return findings;
}

/**
 * Returns how to test the permissions of a store that is a directory: as which Unix `user`, and in which cases denied
 * access `fails` the check.
 */
function accessTestOf(file: string, cluster: string, purpose: Purpose, isStoreOnlySource: boolean): AccessTest {
  const user = systemdUserToTestAs(file, cluster, purpose);
  if (purpose === "check") {
    // Denied access is a certain fault only if the agent really runs as that user.
    const isKnownToRunAsUser = user?.isInUse === true;
    return { user, fails: isKnownToRunAsUser ? "always" : "never" };
  }
  // With "if-stuck", the check fails only if the agent could not start until somebody fixes the permissions.
  const willStartFromStore = purpose === "join-with-units" && isStoreOnlySource;
  return { user, fails: willStartFromStore ? "if-stuck" : "never" };
}

/** Returns the user of the agent's systemd unit, or undefined to test as this process's own user. */
function systemdUserToTestAs(file: string, cluster: string, purpose: Purpose): AccessTest["user"] {
  const isConfigOfUnit = resolve(file) === join(DEFAULT_DIRECTORIES.etc, `${cluster}.toml`);
  const canSwitchUser = process.geteuid?.() === 0;
  if (!isConfigOfUnit || !canSwitchUser) return undefined;
  const willJoinRunAgentItself = purpose !== "check" && !hasSystemd();
  return willJoinRunAgentItself ? undefined : userOfUnit(agentServiceOf(cluster));
}

/** Turns an outage of the store into a note, and rethrows any other error. */
function noteOutage(thrown: unknown, reason: string): Finding[] {
  if (!isOutage(thrown)) throw thrown;
  const effect = `${reason}, and \`patina status\` fails until it can read the store`;
  return [note("checkpoint store", `${messageOf(thrown)}. ${effect}`)];
}

/**
 * Makes this process authenticate with the agent's certificate, so that peers treat it as the agent. Returns an undo
 * function.
 */
function actAs(credentials: Credentials | undefined): () => void {
  if (credentials === undefined) return () => undefined;
  return useIdentity({
    authorize: async (url) => signIdentity(credentials, new URL(url).hostname, systemNow().wallMs),
    authorities: () => credentials.ca,
  });
}
