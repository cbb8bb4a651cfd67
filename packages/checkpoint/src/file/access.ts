/**
 * Chooses the owner, group and mode of a new file or folder in an object store that is a directory. Agents and
 * operators with different user ids may share such a store. A new entry therefore inherits its folder's access if that
 * folder is shared with a group, or if root is writing into another user's folder. Users other than the owner and the
 * folder's group then get no permission. In any other case, the process's own user and umask apply.
 *
 * Simply copying the folder's mode would make checkpoints public in a folder with mode 0777. A wider umask would open
 * the agent's database too, and default ACLs differ between local file systems and the versions of NFS.
 */

/** The fields of a `stat` result that determine who has access. */
export interface Ownership {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

/** The access that a new file or folder should get. */
export interface Access {
  readonly gid: number;
  /** Whether the group `gid` may read and write the new entry. Otherwise only its owner may. */
  readonly isShared: boolean;
  /** The user who should own the new entry. It is set only when root writes into another user's folder. */
  readonly owner: number | undefined;
}

/** The setgid bit, and all permissions for the group. */
const SHARING = 0o2070;
const WRITABLE_BY_GROUP = 0o020;
const WRITABLE_BY_GROUP_OR_OTHERS = 0o022;

export const MODES = {
  shared: { file: 0o660, folder: 0o2770, umask: "007" },
  private: { file: 0o600, folder: 0o700, umask: "077" },
} as const;

/** The setgid bit alone does not show sharing, because every directory inherits the bit from its parent. */
export function isSharedWithGroup({ mode }: Ownership): boolean {
  return (mode & SHARING) === SHARING;
}

/**
 * Whether an entry that root has just created seems to have got its mode from the folder's default ACL. Root's usual
 * umask removes the group's write permission, so if the entry has that permission, an ACL has probably overridden the
 * umask. Tightening the mode would then lock out the users whom the ACL names.
 */
export function followsDefaultAcl({ mode }: Ownership): boolean {
  return (mode & WRITABLE_BY_GROUP) !== 0;
}

/** Returns the access for a new entry in `folder`, or undefined if this process's own user and umask should apply. */
export function accessIn(folder: Ownership, maySetOwners: boolean): Access | undefined {
  const owner = maySetOwners && folder.uid !== 0 ? folder.uid : undefined;
  return owner === undefined && !isSharedWithGroup(folder)
    ? undefined
    : { gid: folder.gid, isShared: isSharedWithGroup(folder), owner };
}

export function modesOf(access: Access): (typeof MODES)[keyof typeof MODES] {
  return access.isShared ? MODES.shared : MODES.private;
}

/** Whether only root can put something into this folder, such as a symbolic link. */
export function isWritableOnlyByRoot({ uid, mode }: Ownership): boolean {
  return uid === 0 && (mode & WRITABLE_BY_GROUP_OR_OTHERS) === 0;
}
