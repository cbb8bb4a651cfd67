/**
 * A cluster can keep its backups (checkpoints) in a directory, such as an NFS mount. Before an agent starts, this file
 * checks that the agent will be able to write there. The operator usually runs the check as root, whose access proves
 * nothing, so the test write is made as the user of the agent's systemd unit.
 *
 * A directory is called "shared" if several users write to it through its Unix group.
 */
import { opendirSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { AppError, asAppError, messageOf } from "@patina/base";
import { FileObjectStore, isSharedWithGroup, splitStorePath } from "@patina/checkpoint";
import { type AgentUser, asUser, ROUTER_USER, type UnitUser } from "../hosts/agent-user.ts";
import { isHiddenByUnits } from "../hosts/unit-paths.ts";
import { type Finding, note, problem } from "../finding.ts";

const WHAT = "checkpoint store";
/** At each start, the unit makes the agent's user own this directory, unless the directory is a mount or is shared. */
const SYSTEMD_MANAGED_STORE = "/var/lib/patina-checkpoints";

export interface AccessTest {
  /** The user to whom root switches for the test. If undefined, the test runs as this process's user. */
  readonly user: UnitUser | undefined;
  /**
   * The policy for denied access, which is either a `problem` that fails the check, or only a `note`:
   *
   *   always     A problem, because the agent is known to run as this user.
   *   if-stuck   A problem if the denial would block the agent's start. The store is the agent's only source of data.
   *   never      A note, because the agent may run as another user, or can start without its store.
   */
  readonly fails: "always" | "if-stuck" | "never";
}

interface WriteFailure {
  readonly error: AppError;
  /** True if the directory itself cannot be written, and false if only the cluster's objects in it cannot. */
  readonly isAtTopLevel: boolean;
}

/**
 * Runs the general checks, which apply to every kind of store and may throw. The write test follows, unless it is
 * unnecessary, or cannot be made as the agent's user.
 */
export async function checkDirectoryStore(
  store: string,
  cluster: string,
  { user, fails: whenToFail }: AccessTest,
  runGeneralChecks: () => Promise<readonly Finding[]>,
): Promise<readonly Finding[]> {
  const { volume: directory } = splitStorePath(store);
  if (!needsWriteTest(directory, user)) return runGeneralChecks();
  const obstacle = user && (await whyUntestable(directory, user));
  if (obstacle !== undefined) return [...(await runGeneralChecks()), note(WHAT, obstacle)];

  const findings = await runGeneralChecks().catch(async (thrown: unknown) => {
    // If root is denied, try again as the agent's user, because an NFS server may refuse only root.
    if (user === undefined || !isDenied(thrown)) throw thrown;
    return asUser(user, runGeneralChecks);
  });
  const failure = await testWriting(store, cluster, user);
  if (failure !== undefined)
    return [...findings, describeWriteFailure(directory, { user, fails: whenToFail }, failure)];
  return [...findings, ...checkRunningAgentHasGroup(directory, { user, fails: whenToFail })];
}

async function testWriting(
  directory: string,
  cluster: string,
  user: UnitUser | undefined,
): Promise<WriteFailure | undefined> {
  const files = new FileObjectStore(directory);
  const directoryError = await errorWhenRunAs(user, async () => files.assertWritable());
  if (directoryError !== undefined) return { error: directoryError, isAtTopLevel: true };
  const objectsError = await errorWhenRunAs(user, async () => files.assertCanReadAndWrite(`v1/${cluster}`));
  return objectsError && { error: objectsError, isAtTopLevel: false };
}

async function errorWhenRunAs(user: UnitUser | undefined, work: () => Promise<unknown>): Promise<AppError | undefined> {
  return errorOrUndefined(user === undefined ? work() : asUser(user, work));
}

/** No write test is needed if it would run as root, or if the unit will make the agent's user own the directory. */
function needsWriteTest(directory: string, user: UnitUser | undefined): boolean {
  if (user === undefined) return process.geteuid?.() !== 0;
  // On a host with both a worker and a router, the router has its own user. No unit gives that user the directory.
  if (user.name === ROUTER_USER) return true;
  return !willUnitChangeOwner(directory);
}

function describeWriteFailure(
  directory: string,
  { user, fails: whenToFail }: AccessTest,
  { error, isAtTopLevel }: WriteFailure,
): Finding {
  const text = `as ${user === undefined ? "this user" : `the user ${user.name}`}, ${error.message}`;
  // Only denied access can be a problem. An agent can still restore from a read-only store, and a full or unreachable
  // store may recover.
  if (errnoOf(error) !== "EACCES") return { ...note(WHAT, text), hint: error.hint };

  // Access was denied. But the test may have hit a bare mount point, whose volume will have other permissions.
  const looksUnmounted = mayBeUnmounted(directory);
  if (whenToFail === "always") return problem(WHAT, text, error.hint);
  // The agent is stuck only if it cannot write the directory itself, and no volume is likely to be mounted later.
  const isStuck = isAtTopLevel && !looksUnmounted;
  if (whenToFail === "if-stuck" && isStuck) return problem(WHAT, text, error.hint);

  // In all other cases the agent may still be able to start, so the denial gives only a note.
  const mount = "If a volume belongs at this empty directory, mount it first.";
  const hint = looksUnmounted ? `${mount} ${error.hint ?? ""}` : error.hint;
  return { ...note(WHAT, text), hint };
}

/**
 * Reports a running agent that lacks the shared directory's group. A process gets its groups when it starts, so the
 * agent needs a restart if its user has joined the group since.
 */
function checkRunningAgentHasGroup(directory: string, { user, fails: whenToFail }: AccessTest): Finding[] {
  const stats = statSync(directory);
  const needsGroup = isSharedWithGroup(stats) && user?.groups.includes(stats.gid) === true;
  if (!needsGroup) return [];
  // `runningGroups` is undefined if the agent is not running. It then gets the group when it starts.
  if (user.runningGroups === undefined || user.runningGroups.includes(stats.gid)) return [];
  const text = `the running agent lacks the group ${stats.gid}, because it started before ${user.name} joined that group`;
  const hint = `Run \`systemctl restart ${user.service}\`.`;
  return [whenToFail === "always" ? problem(WHAT, text, hint) : { ...note(WHAT, text), hint }];
}

/** Returns why the directory cannot be tested as the agent's user, or undefined if it can. */
async function whyUntestable(directory: string, user: AgentUser): Promise<string | undefined> {
  const untried = `it was not tried as the user ${user.name}`;
  try {
    const statDirectory = async () => statSync(directory);
    // A failure of `stat` is returned, so only a failure to switch users reaches the `catch` below.
    const statError = await asUser(user, async () => errorOrUndefined(statDirectory()));
    // Suppose that the store is /home/ann/backups, and the user may not enter /home/ann. The agent still reaches the
    // store, because its unit hides /home and mounts the store directly. A test outside the unit would wrongly fail.
    const isOnlyReachableInUnit = statError !== undefined && isHiddenByUnits(directory);
    return isOnlyReachableInUnit ? `${untried}, who reaches ${directory} only from within the agent's unit` : undefined;
  } catch (thrown) {
    return `${untried}: ${messageOf(thrown)}`; // Root of a user namespace may be unable to change its ids.
  }
}

function willUnitChangeOwner(directory: string): boolean {
  if (resolve(directory) !== SYSTEMD_MANAGED_STORE) return false;
  const stats = statSync(directory);
  return !isSharedWithGroup(stats) && !isMounted(directory);
}

function isMounted(directory: string): boolean {
  return statSync(directory).dev !== statSync(dirname(directory)).dev;
}

/**
 * Whether this looks like a mount point without its volume, because it is empty, not mounted and not shared. The
 * agent's unit may mount it later.
 */
function mayBeUnmounted(directory: string): boolean {
  try {
    const entries = opendirSync(directory);
    const isEmpty = entries.readSync() === null;
    entries.closeSync();
    return isEmpty && !isMounted(directory) && !isSharedWithGroup(statSync(directory));
  } catch {
    return false; // If even root cannot list it, a volume such as an NFS share is already mounted there.
  }
}

async function errorOrUndefined(work: Promise<unknown>): Promise<AppError | undefined> {
  return work.then(() => undefined, asAppError);
}

function errnoOf({ cause }: AppError): unknown {
  return cause instanceof Error && "code" in cause ? cause.code : undefined;
}

function isDenied(thrown: unknown): boolean {
  return thrown instanceof AppError && thrown.code === "object-store-access-denied";
}
