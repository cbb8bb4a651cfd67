/**
 * Installs a join bundle for `patina join`, by writing the host's certificates, keys and settings to disk. The
 * configuration file starts with a checksum of its content. If the checksum no longer matches, somebody has edited the
 * file, and it is not overwritten.
 */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { basename, dirname, join, resolve } from "node:path";
import { interfaceAddresses, removeDurably, writePublic, writeSecret, writeTogether } from "@patina/system";
import { DIR_PLACEHOLDERS } from "./agent-config.ts";
import { installVariables } from "./host-settings.ts";
import type { JoinBundle } from "./join-bundle.ts";

export interface Directories {
  /** The directory for the configuration and the keys. */
  readonly etc: string;
  /** The directory for the database. */
  readonly data: string;
}

/** The default directories, which are hard-coded in the units. */
export const DEFAULT_DIRECTORIES: Directories = { etc: "/etc/patina", data: "/var/lib/patina" };

interface Installed {
  /** The configuration was changed by hand since it was written, and stays as it is. */
  readonly isKept: boolean;
  /** The configuration or the variables have changed in a way for which a running agent needs a restart. */
  readonly isNew: boolean;
}

const CHECKSUM_HEADER = "# Written by `patina join`, which replaces this file as long as nobody changes it: ";
const EVERY_IPV4_ADDRESS = /^address = "0\.0\.0\.0:/gm;
const SEEDS_LINE = /^seeds = .*$/m;
const ADVERTISED_ADDRESS = /^advertise = (".*")$/m;
const IPV6_ONLY_SOCKETS = "/proc/sys/net/ipv6/bindv6only";

/** `grantAccess` lets the agent read added key files before the configuration names them, in case it restarts then. */
export function installJoinBundle(bundle: JoinBundle, directories: Directories, grantAccess?: () => void): Installed {
  const { cluster, variables } = bundle;
  const etc = resolve(directories.etc);
  const { path, before, text, isKept } = planConfig(bundle, directories);
  installKeyFiles(bundle, etc);
  if (text !== before) grantAccess?.();
  const hasNewVariables = variables !== undefined && installVariables(join(etc, `${cluster}.env`), variables);
  if (!isKept) writePublic(path, text);
  // This comes last, because the previous configuration may name a former store's key.
  for (const removed of bundle.removed) removeDurably(join(etc, removed));
  return { isKept, isNew: hasNewVariables || before === undefined || needsRestart(before, text) };
}

function installKeyFiles({ cluster, files }: JoinBundle, etc: string): void {
  // These files are replaced together, because an agent starts only if its certificate, key and CAs match.
  const clusterDir = `tls/${cluster}`;
  const clusterFiles = files.flatMap((file) =>
    dirname(file.path) === clusterDir ? { ...file, name: basename(file.path) } : [],
  );
  if (clusterFiles.length > 0) writeTogether(join(etc, clusterDir), cluster, clusterFiles);
  for (const { path, text, secret } of files) {
    if (dirname(path) === clusterDir) continue;
    const write = secret ? writeSecret : writePublic;
    write(join(etc, path), text);
  }
}

/** Returns the configuration file's present content, and the `text` that it has once the bundle is installed. */
export function planConfig(
  { cluster, config }: JoinBundle,
  { etc, data }: Directories,
): { path: string; before: string | undefined; text: string; isKept: boolean } {
  const path = resolve(etc, `${cluster}.toml`);
  const before = existsSync(path) ? readFileSync(path, "utf8") : undefined;
  if (before !== undefined && isEditedByHand(before)) return { path, before, text: before, isKept: true };
  const text = config.replaceAll(DIR_PLACEHOLDERS.etc, resolve(etc)).replaceAll(DIR_PLACEHOLDERS.data, resolve(data));
  return { path, before, text: withChecksum(servesIpv6() ? forBothFamilies(text) : text), isKept: false };
}

function forBothFamilies(text: string): string {
  return text.replaceAll(EVERY_IPV4_ADDRESS, 'address = "[::]:');
}

/**
 * Compares two contents of the configuration file. A restart interrupts the agent's clients, so a change of IP family,
 * a further seed, or an operator's own edit waits for the next start.
 */
export function needsRestart(before: string, text: string): boolean {
  if (isEditedByHand(text)) return false;
  const compared = gainsFellowSeeds(before, text) ? text.replace(SEEDS_LINE, () => seedsLineOf(before)) : text;
  const settingsIn = (file: string): string => forBothFamilies(file.slice(file.indexOf("\n")));
  return settingsIn(before) !== settingsIn(compared);
}

/**
 * Whether the host keeps all its seeds and is a seed itself, so that the added hosts will contact it. Another host may
 * depend on the new seeds to find its cluster.
 */
function gainsFellowSeeds(installed: string, text: string): boolean {
  const oldSeeds = seedsLineOf(installed).match(/"[^"]*"/g) ?? [];
  const ownAddress = ADVERTISED_ADDRESS.exec(text)?.[1];
  return ownAddress !== undefined && [ownAddress, ...oldSeeds].every((seed) => seedsLineOf(text).includes(seed));
}

function seedsLineOf(text: string): string {
  return SEEDS_LINE.exec(text)?.[0] ?? "";
}

/**
 * Whether to listen on `::`. This is decided on the host, because its name does not reveal its IP families. `::` also
 * serves IPv4, unless the kernel has `bindv6only` set.
 */
function servesIpv6(): boolean {
  const addresses = interfaceAddresses();
  const excludesIpv4 = existsSync(IPV6_ONLY_SOCKETS) && readFileSync(IPV6_ONLY_SOCKETS, "utf8").trim() === "1";
  return excludesIpv4 ? addresses.length > 0 && addresses.every(isIPv6) : addresses.some(isIPv6);
}

function withChecksum(text: string): string {
  return `${CHECKSUM_HEADER}${checksumOf(text)}\n${text}`;
}

function isEditedByHand(text: string): boolean {
  const [first = "", ...rest] = text.split("\n");
  return first !== CHECKSUM_HEADER + checksumOf(rest.join("\n"));
}

function checksumOf(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
