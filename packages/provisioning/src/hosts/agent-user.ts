/**
 * Finds out which Unix user and groups systemd runs an agent as, and lets a command that runs as root act as that user
 * temporarily. `patina join` and the setup checks need this to test file access as the agent will experience it,
 * because root's own access proves nothing.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { AppError, must } from "@patina/base";

export const USER = "patina";
/** The user of a router that shares its host with a worker. A router with a host of its own runs as `USER`. */
export const ROUTER_USER = "patina-router";
/** The systemd drop-in that `join` writes on a host that runs both a router and a worker. */
export const ROUTER_DROP_IN = "/etc/systemd/system/patina-global.service.d/patina-user.conf";
/** User and group lookups need a timeout, because a directory service such as LDAP may hang. */
const LOOKUP_WITHIN_MS = 20_000;
const NUMBER = /^\d{1,10}$/;
const ROOT_ID = 0;

export interface UserIds {
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
}

export interface AgentUser extends UserIds {
  readonly name: string;
}

export interface UnitUser extends AgentUser {
  /** Whether the unit is enabled or running, so that the agent is known to run as this user. */
  readonly isInUse: boolean;
  readonly service: string;
  /** The groups of the running agent, which were fixed when it started. Undefined if it is not running. */
  readonly runningGroups: readonly number[] | undefined;
}

/** Runs a program, and returns its output. Returns undefined if the program is missing or fails. */
function outputOf(program: string, ...args: string[]): string | undefined {
  const { status, stdout } = spawnSync(program, args, { encoding: "utf8", timeout: LOOKUP_WITHIN_MS });
  return status === 0 ? stdout.trim() : undefined;
}

export function hasUser(name: string): boolean {
  return outputOf("id", name) !== undefined;
}

export function isSharedHost(): boolean {
  return existsSync(ROUTER_DROP_IN);
}

/** The user that `join` sets up for an agent's unit. */
export function intendedUserOf(service: string): string {
  return service.startsWith("patina-global") && isSharedHost() ? ROUTER_USER : USER;
}

/** Returns a user's group ids, with the primary group first. The list is empty if there is no such user. */
export function groupsOf(name: string): number[] {
  return outputOf("id", "-G", name)?.split(" ").map(Number) ?? [];
}

/** `group` is a name or a number. Throws `bad-request` for an unknown name. */
export function groupIdOf(group: string): number {
  const id = findGroup(group);
  if (id !== undefined) return id;
  throw new AppError("bad-request", `this host has no group ${group}`, {
    hint: "Create the group as ops/guide/operate/backups.md#using-a-shared-directory shows, or give its number.",
  });
}

function findGroup(group: string): number | undefined {
  // `getent` prints `name:password:id:members`.
  const id = NUMBER.test(group) ? group : outputOf("getent", "group", "--", group)?.split(":")[2];
  return id === undefined ? undefined : Number(id);
}

/**
 * Returns the user that a unit runs as, taking drop-ins into account, or the intended user if the unit is not
 * installed. Returns undefined for root, and for a user that does not exist.
 */
export function userOfUnit(service: string): UnitUser | undefined {
  const property = readUnitProperties(service);
  const isInstalled = property("LoadState") === "loaded";
  const name = isInstalled ? property("User") || "root" : intendedUserOf(service);
  const userIds = (flag: string): number[] => outputOf("id", flag, "--", name)?.split(" ").map(Number) ?? [];
  const [uid] = userIds("-u");
  const [primaryGid = ROOT_ID] = userIds("-g");
  const userGroups = userIds("-G");
  if (uid === undefined || uid === ROOT_ID) return undefined;

  // The unit can replace the user's primary group, and add further groups.
  const [gid = primaryGid] = groupIdsIn(property("Group"));
  // The prefix matches both `active` and `activating`.
  const isInUse = property("UnitFileState") === "enabled" || property("ActiveState").startsWith("activ");
  const runningGroups = groupsOfProcess(property("MainPID"));
  const groups = [...userGroups, ...groupIdsIn(property("SupplementaryGroups"))];
  return { name, uid, gid, groups, isInUse, service, runningGroups };
}

/**
 * Returns a lookup in the output of `systemctl show`, with lines such as `User=patina`. A missing value is empty, and a
 * repeated key has its last value.
 */
export function readUnitProperties(service: string): (key: string) => string {
  const keys =
    "LoadState,UnitFileState,ActiveState,User,Group,SupplementaryGroups,MainPID,InvocationID,EnvironmentFiles,UnsetEnvironment";
  const shown = outputOf("systemctl", "show", `--property=${keys}`, "--", service) ?? "";
  return (key) =>
    shown
      .split("\n")
      .findLast((line) => line.startsWith(`${key}=`))
      ?.slice(key.length + 1) ?? "";
}

/** Converts a list such as `backup 1001` to ids, and skips unknown names. */
function groupIdsIn(list: string): number[] {
  const groups = list.match(/\S+/g) ?? [];
  return groups.flatMap((group) => findGroup(group) ?? []);
}

function groupsOfProcess(pid: string): number[] | undefined {
  try {
    const lines = readFileSync(`/proc/${pid}/status`, "utf8").match(/^(Gid|Groups):.*$/gm) ?? [];
    return lines.join().match(/\d+/g)?.map(Number);
  } catch {
    return undefined; // systemd shows the pid 0 for a unit that is not running.
  }
}

/**
 * Runs `work` as another user, which requires root. The ids apply to the whole process, so nothing else may run
 * meanwhile.
 */
export async function asUser<T>(user: UserIds, work: () => Promise<T>): Promise<T> {
  const returnToRoot = becomeUser(user);
  try {
    return await work();
  } finally {
    returnToRoot();
  }
}

export function asUserSync<T>(user: UserIds, work: () => T): T {
  const returnToRoot = becomeUser(user);
  try {
    return work();
  } finally {
    returnToRoot();
  }
}

function becomeUser({ uid, gid, groups }: UserIds): () => void {
  const ownGid = must(process.getegid?.(), "a group id");
  const ownGroups = must(process.getgroups?.(), "groups");
  const returnToRoot = (): void => {
    process.seteuid?.(ROOT_ID);
    process.setegid?.(ownGid);
    process.setgroups?.(ownGroups);
  };
  process.setgroups?.([...groups]);
  try {
    process.setegid?.(gid);
    process.seteuid?.(uid);
  } catch (thrown) {
    returnToRoot();
    throw thrown;
  }
  return returnToRoot;
}
