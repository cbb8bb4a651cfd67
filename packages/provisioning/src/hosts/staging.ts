/**
 * Lets `patina join` check new settings and keys before it installs them. Installing first and undoing it after a failed
 * check would be unsafe, because a running agent loads new keys at once, and the command may be killed. The files are
 * therefore "staged" in a private directory, with links to the host's files that stay.
 */
import { cpSync, existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { localConfigOf } from "@patina/daemon";
import { makeDirectoryDurably, removeDurably } from "@patina/system";
import type { Finding } from "../finding.ts";
import { type Directories, planConfig } from "./install.ts";
import type { JoinBundle } from "./join-bundle.ts";

/** What a host has received from a join bundle or a signer, and has not installed yet. */
export interface Received {
  readonly cluster: string;
  /** Undefined if a host that has enrolled before goes on with its present files. */
  readonly bundle?: JoinBundle;
  /** An enrolled host's keys, which belong in its data directory. */
  readonly enrolledKeys?: {
    /** Writes the keys to `home/tls`. */
    readonly writeTo: (home: string) => void;
    /** Deletes the obsolete keys and reports the enrolment, once everything is installed. */
    readonly finish: () => void;
  };
}

export interface Staged {
  readonly config: string;
  /** Returns the staged counterpart of a key file or directory, and any other text unchanged. */
  readonly redirect: (setting: string) => string;
}

/** Runs `check` on the staged files. The returned findings name the files' final paths. */
export async function checkStaged(
  { cluster, bundle, enrolledKeys }: Received,
  directories: Directories,
  check: (staged: Staged | undefined) => Promise<readonly Finding[]>,
): Promise<readonly Finding[]> {
  if (bundle === undefined) return check(undefined);
  const etc = resolve(directories.etc);
  const root = join(etc, `.${cluster}.staged`);
  makeDirectoryDurably(etc);
  removeDurably(root); // An interrupted command may have left it.
  mkdirSync(root, { mode: 0o700 });
  try {
    // Each staged file has its final, absolute path below `root`.
    const { path: config, text: configText } = planConfig(bundle, directories);
    const files = bundle.files.map(({ path, text }) => ({ path: join(etc, path), text }));
    for (const { path, text } of [...files, { path: config, text: configText }]) {
      mkdirSync(dirname(root + path), { recursive: true });
      writeFileSync(root + path, text, { mode: 0o600 });
    }
    if (existsSync(localConfigOf(config))) linkOrCopy(localConfigOf(config), root);
    const home = resolve(directories.data, cluster);
    enrolledKeys?.writeTo(root + home);
    const keyDirs = enrolledKeys ? [join(home, "tls")] : [...new Set(files.map(({ path }) => dirname(path)))];
    const removed = bundle.removed.map((path) => join(etc, path));
    for (const path of keyDirs.flatMap(entriesOf))
      if (!removed.includes(path) && !existsSync(root + path)) linkOrCopy(path, root);

    const redirect = (setting: string): string =>
      keyDirs.some((dir) => `${setting}/`.startsWith(`${dir}/`)) ? root + setting : setting;
    const findings = await check({ config: root + config, redirect });
    return findings.map((it) => ({ ...it, text: it.text.replaceAll(root, ""), hint: it.hint?.replaceAll(root, "") }));
  } finally {
    removeDurably(root);
  }
}

function entriesOf(dir: string): string[] {
  return existsSync(dir) ? readdirSync(dir).map((name) => join(dir, name)) : [];
}

function linkOrCopy(path: string, root: string): void {
  try {
    symlinkSync(path, root + path);
  } catch {
    cpSync(path, root + path, { recursive: true }); // Some file systems have no links.
  }
}
