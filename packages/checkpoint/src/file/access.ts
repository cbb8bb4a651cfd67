/**
 * Decides who may use a new file or folder of a store. It follows the folder that holds it, and other users never get any right.
 * The reasons are in ops/decisions/0093-share-a-directory-through-one-group.md.
 */

/** The parts of a file's status that decide about access. */
export interface Ownership {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

export interface Access {
  readonly gid: number;
  /** Whether that group may read and write the new entry. Otherwise only its owner may. */
  readonly isShared: boolean;
  /** The user to whom root gives the new entry. */
  readonly owner: number | undefined;
}

/** The setgid bit, and all rights for the group. */
const SHARING = 0o2070;
const WRITABLE_BY_GROUP = 0o020;
const WRITABLE_BY_GROUP_OR_OTHERS = 0o022;

export const MODES = {
  shared: { file: 0o660, folder: 0o2770, umask: "007" },
  private: { file: 0o600, folder: 0o700, umask: "077" },
} as const;

/** The setgid bit alone is not enough, because every directory inherits it from its parent. */
export function isShared({ mode }: Ownership): boolean {
  return (mode & SHARING) === SHARING;
}

/**
 * Whether a folder's default ACL seems to have set the mode of an entry that root has just created. Root's usual umask removes the group's
 * right to write, and a default ACL overrides the umask. Tightening that mode would shut out the users whom the ACL names.
 */
export function followsDefaultAcl({ mode }: Ownership): boolean {
  return (mode & WRITABLE_BY_GROUP) !== 0;
}

/** Undefined if the entry belongs to this process, and its umask decides. */
export function accessIn(folder: Ownership, maySetOwners: boolean): Access | undefined {
  const owner = maySetOwners && folder.uid !== 0 ? folder.uid : undefined;
  return owner === undefined && !isShared(folder) ? undefined : { gid: folder.gid, isShared: isShared(folder), owner };
}

export function modesOf(access: Access): (typeof MODES)[keyof typeof MODES] {
  return access.isShared ? MODES.shared : MODES.private;
}

/** Whether only root can put something into this folder, such as a symbolic link. */
export function isWritableOnlyByRoot({ uid, mode }: Ownership): boolean {
  return uid === 0 && (mode & WRITABLE_BY_GROUP_OR_OTHERS) === 0;
}
