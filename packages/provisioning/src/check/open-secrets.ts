/**
 * Part of the check of an agent's setup (`check-agent.ts`). It looks for secrets and data that are open to every user of
 * the host, or to the applications in the group of the agent's local socket. The agent works despite such files, so
 * they are reported as notes rather than problems.
 */
import { readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { localConfigOf } from "@patina/daemon";
import { z } from "zod";
import { type Finding, note } from "../finding.ts";

/** Permission bits, as they apply to other users. */
const READ = 0o4;
const WRITE = 0o2;
const ENTER = 0o1;
const GROUP_SHIFT = 3;
/** A variable that is named like a secret, or a URL with a password. */
const SECRET_VARIABLE = /^[^#;\n]*((SECRET\w*|TOKEN|PASSWORD|_AUTH)[ \t]*=|:\/\/[^\s/:@]*:[^\s/@]+@)/im;
/** Matches the settings `corrosion.token` and `postgres.token`. */
const SECRET_KEY = /^[^#\n]*\btoken["']?[ \t]*=/m;

const setting = z.string().optional();
/** The configuration keys that name the local socket, and the paths that its users must not reach. */
export const privatePaths = z.looseObject({
  node_dir: setting,
  api: z.looseObject({ local: z.looseObject({ address: setting }).optional() }).optional(),
  gossip: z.looseObject({ keyring: setting, tls: z.looseObject({ key: setting }).optional() }).optional(),
  signer: z.looseObject({ authority: setting }).optional(),
  checkpoint: z.looseObject({ store: setting, key_file: setting }).optional(),
  corrosion: z.looseObject({ admin_socket: setting }).optional(),
});

type PrivatePaths = z.infer<typeof privatePaths>;

/** `config` is the path of the configuration. The socket's group is known only while the agent is running. */
export function checkSecrets(config: string, settings: PrivatePaths): readonly Finding[] {
  const { api, gossip, signer, checkpoint } = settings;
  const socket = /^unix:(.+)/.exec(api?.local?.address ?? "")?.[1];
  const gid = socket === undefined ? undefined : ifAccessible(() => statSync(socket).gid);
  const check = (path: string | undefined, secret: RegExp, remedy: string): Finding[] => {
    if (path === undefined) return [];
    const isPublic = allows(path, READ, undefined);
    if (!isPublic && !allows(path, READ, gid)) return [];
    if (!secret.test(ifAccessible(() => readFileSync(path, "utf8")) ?? "")) return [];
    const who = isPublic ? "every user of this host" : "the local socket's group";
    return [exposed(`${path} contains a secret, and ${who} can read it`, `${remedy}: chmod 600 ${path}`)];
  };
  const stem = config.replace(/\.toml$/, "");
  const keys = [gossip?.tls?.key, gossip?.keyring, signer?.authority, checkpoint?.key_file];
  const giveToAgent = "Make the agent's user the owner of the file, and run";
  return [
    ...[`${stem}.env`, `${stem}.register.env`].flatMap((path) => check(path, SECRET_VARIABLE, "Run")),
    ...[config, localConfigOf(config)].flatMap((path) => check(path, SECRET_KEY, giveToAgent)),
    ...keys.flatMap((path) => check(path, /\S/, giveToAgent)),
    ...(gid === undefined ? [] : checkData(settings, gid)),
  ];
}

function checkData({ node_dir: nodeDir, checkpoint, corrosion }: PrivatePaths, gid: number): Finding[] {
  const check = (path: string | undefined, permission: number, hint: string): Finding[] =>
    path !== undefined && allows(path, permission, gid)
      ? [exposed(`${path} is open to the local socket's group`, hint)]
      : [];
  const checkpoints = ifAccessible(() => join(fileURLToPath(checkpoint?.store ?? ""), "v1"));
  return [
    ...check(
      nodeDir && join(nodeDir, "state.db"),
      READ,
      `Start the agent with the umask 077, and run: chmod 700 ${nodeDir}`,
    ),
    ...check(
      checkpoints,
      READ,
      "Give the store a group of its own: ops/guide/operate/backups.md#using-a-shared-directory.",
    ),
    ...check(
      corrosion?.admin_socket,
      WRITE,
      "To keep applications out, put corrosion.admin_socket into a directory with the mode 700.",
    ),
  ];
}

function exposed(text: string, hint: string): Finding {
  return { ...note("secrets", text), hint };
}

/** Whether a user who owns no files, and whose only group is `gid`, can reach `path` and has the permission. */
function allows(path: string, permission: number, gid: number | undefined): boolean {
  const grants = (entry: string, bit: number): boolean => {
    const stats = statSync(entry);
    const bits = stats.gid === gid ? stats.mode >> GROUP_SHIFT : stats.mode;
    return (bits & bit) !== 0 && (entry === dirname(entry) || grants(dirname(entry), ENTER));
  };
  return ifAccessible(() => grants(realpathSync(path), permission)) === true;
}

function ifAccessible<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined; // There is no such local file, or even this user cannot read it.
  }
}
