/**
 * Builds the hint for a "permission denied" error in an object store that is a directory. It compares the process's
 * user and groups with the directory's, and suggests the command that grants the missing access. The steps are those of
 * ops/guide/operate/backups.md#using-a-shared-directory.
 */
import { stat } from "node:fs/promises";
import { userInfo } from "node:os";
import { pathToFileURL } from "node:url";
import { isSharedWithGroup, type Ownership } from "./access.ts";

const GUIDE = "ops/guide/operate/backups.md#using-a-shared-directory";
/** The group that the guide suggests for a store that is not shared yet. */
const GROUP = { name: "patina-store", id: 7946 } as const;

interface User {
  readonly name: string;
  readonly isRoot: boolean;
  readonly groups: readonly number[];
}

/** Returns the hint for this process, after it was denied access to the store in the directory `root`. */
export async function deniedHint(root: string): Promise<string> {
  const user = { name: userName(), isRoot: process.geteuid?.() === 0, groups: process.getgroups?.() ?? [] };
  return hintFor(user, root, await stat(root).catch(() => undefined));
}

/** `directory` is undefined if the store's directory is missing, or cannot be reached by this user. */
function hintFor({ name, isRoot, groups }: User, root: string, directory: Ownership | undefined): string {
  if (isRoot)
    return `The file system treats root as another user, as NFS does with root_squash. Run this as a member of the store's group: see ${GUIDE}.`;
  if (directory === undefined)
    return `Create the directory, and let ${name} enter the directories above it. \`namei -l ${quoted(root)}\` shows their permissions. See ${GUIDE}.`;
  const shareCommand = (group: string | number): string =>
    `patina checkpoint share ${quoted(pathToFileURL(root).href)} --group ${group}`;
  const joinGroupCommand = (group: string | number, id: number): string =>
    `(getent group ${group} || groupadd --gid ${id} ${GROUP.name}) && usermod --append --groups ${group} ${quoted(name)}`;
  const restart = "A new group takes effect when an agent restarts, or when a person logs in again";
  const { gid } = directory;
  if (!isSharedWithGroup(directory))
    return `Share the directory through a group. As root, run \`${joinGroupCommand(GROUP.name, GROUP.id)} && ${shareCommand(GROUP.name)}\`. ${restart}. Every host's agent needs that group, with the same id: see ${GUIDE}.`;
  if (!groups.includes(gid))
    return `The directory is shared through the group ${gid}, which this process lacks. As root, run \`${joinGroupCommand(gid, gid)}\`. ${restart}.`;
  return `Some files in the directory are not shared with its group. As root, run \`${shareCommand(gid)}\`.`;
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.geteuid?.()); // A container's user may have no name.
  }
}

function quoted(word: string): string {
  return /^[\w%:./@+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
