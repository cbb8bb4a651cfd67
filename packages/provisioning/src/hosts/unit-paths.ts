/**
 * Generates the systemd drop-in that opens an agent's sandbox to the paths that it needs. Patina's units allow writes
 * to only two directories, and hide home and temporary directories. `patina join` installs this drop-in so that, for
 * example, a checkpoint store in /mnt or a Node binary in a home directory still works.
 */
import { dirname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { splitStorePath } from "@patina/checkpoint";
import { z } from "zod";

/** The configuration keys that name a path to which the agent writes. */
export const writingKeys = z.looseObject({
  node_dir: z.string(),
  checkpoint: z.looseObject({ store: z.string() }).optional(),
  api: z.looseObject({ local: z.looseObject({ address: z.string() }).optional() }),
  corrosion: z.looseObject({ admin_socket: z.string().optional() }).optional(),
});

/** The units hide these from the agent. */
const IN_A_HOME = /^\/(home|root|run\/user)(\/|$)/;
const TEMPORARY = /^(\/var)?\/tmp(\/|$)/;

export function isHiddenByUnits(path: string): boolean {
  return IN_A_HOME.test(path) || TEMPORARY.test(path);
}

/**
 * Returns the directories that the agent writes to. The parent of `node_dir` is needed because a restore renames that
 * directory.
 */
export function writtenDirs({ node_dir: nodeDir, checkpoint, api, corrosion }: z.infer<typeof writingKeys>): string[] {
  const sockets = [/^unix:(.+)/.exec(api.local?.address ?? "")?.[1], corrosion?.admin_socket];
  const store =
    checkpoint?.store.startsWith("file:") === true ? [splitStorePath(fileURLToPath(checkpoint.store)).volume] : [];
  const dirs = [dirname(nodeDir), ...sockets.flatMap((path) => (path === undefined ? [] : dirname(path))), ...store];
  return [...new Set(dirs.map((dir) => resolve(dir)))];
}

/** `written` is the result of `writtenDirs`, and `programs` are the directories of Node and of Patina. */
export function dropInText(written: readonly string[], programs: readonly string[]): string {
  // systemd expands `%` unless it is doubled. The prefix `-` makes it ignore a path that does not exist.
  const settingLines = (key: string, paths: readonly string[], prefix = ""): string[] =>
    paths.map((path) => `${key}=${JSON.stringify(prefix + path).replaceAll("%", "%%")}`);
  return [
    "# Written by `patina join` from the agent's configuration. Join again after you have changed a path there.",
    "[Unit]",
    ...settingLines("RequiresMountsFor", written),
    "[Service]",
    ...settingLines(
      "ReadWritePaths",
      written.filter((path) => !isHiddenByUnits(path)),
      "-",
    ),
    // This replaces the home directories with an empty file system, in which only the paths bound below are visible.
    ...([...written, ...programs].some((path) => IN_A_HOME.test(path)) ? ["ProtectHome=tmpfs"] : []),
    ...settingLines("BindPaths", written.filter(isHiddenByUnits)),
    ...settingLines("BindReadOnlyPaths", programs.filter(isHiddenByUnits)),
    "",
  ].join("\n");
}
