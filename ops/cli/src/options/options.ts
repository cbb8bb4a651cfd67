/**
 * Defines the options that most commands share, and decides which fleet a command works on. A fleet that the user has
 * specified comes first (see `loadSpecifiedFleet`), followed by the fleet directory that `patina fleet init` created.
 * Read-only commands finally fall back to the local sockets of this host's agents.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { AppError, durationMs } from "@patina/base";
import {
  DEFAULT_DIR,
  type Fleet,
  GLOBAL_CLUSTER,
  hasLocalFleet,
  rememberEntryAgent,
  useCaller,
} from "@patina/operator";
import { type Command, InvalidArgumentError, Option } from "commander";
import { selectedContext } from "../contexts/contexts.ts";
import { discoverFleet } from "../contexts/discover.ts";
import { fleetInFiles, findStoreBesideCerts, withStoreKeyAndFallback } from "../contexts/fleet-files.ts";
import { bindTokenForListedFleet } from "../contexts/token-cluster.ts";
import { setTargetFleet } from "../operations/target-fleet.ts";
import { note, type OutputFormat } from "../output.ts";
import { outputOption } from "./output-option.ts";

export interface CommonOptions {
  readonly fleet?: string;
  readonly addr?: string;
  readonly output: OutputFormat;
}

interface FleetOptions extends CommonOptions {
  readonly region?: string;
  readonly global?: boolean;
  /** Set by a command that does its work at the routers, although it names a region. */
  readonly worksAtRouters?: boolean;
}

export function withCommon(command: Command): Command {
  return command
    .addOption(
      new Option("--fleet <file>", "the fleet directory, or a file that lists the fleet's agents").env("PATINA_FLEET"),
    )
    .addOption(
      new Option("--addr <url>", "the URL of any agent, through which the rest of the fleet is discovered").env(
        "PATINA_ADDR",
      ),
    )
    .addOption(outputOption());
}

/**
 * Returns the fleet that the user has specified, or else the one in the fleet directory. Throws `fleet-unknown` if
 * there is neither.
 */
export async function loadFleet(options: FleetOptions): Promise<Fleet> {
  const found = await operatorsFleet(options);
  if (found === undefined) throw (await import("../contexts/host-fleet.ts")).socketsNotAllowedError();
  return found;
}

/** Like `loadFleet`, but falls back to the sockets of this host's agents. Use it only for read-only commands. */
export async function loadFleetForReading(options: CommonOptions): Promise<Fleet> {
  const found = await operatorsFleet(options);
  return found ?? (await import("../contexts/host-fleet.ts")).fleetOfHost();
}

async function operatorsFleet(options: FleetOptions): Promise<Fleet | undefined> {
  const found = (await loadSpecifiedFleet(options)) ?? (await fleetOfDirectory(options));
  // Without this note, some commands would just print an empty table. It is not an error, because other commands must
  // work on the store after all routers are lost.
  const lacksGlobalTier = found?.global.length === 0 && found.ownStores?.[GLOBAL_CLUSTER] === undefined;
  if (lacksGlobalTier && (options.global === true || options.region === GLOBAL_CLUSTER))
    note(
      "--global refers to the routers, and none is known. `patina fleet add NAME --address HOST --global` adds one.",
    );
  return found;
}

async function fleetOfDirectory(options: CommonOptions & { readonly dir?: string }): Promise<Fleet | undefined> {
  const dir = options.dir ?? process.env["PATINA_FLEET_DIR"] ?? "patina-fleet";
  if (!existsSync(join(dir, "fleet.json"))) return undefined;
  const { FleetDir } = await import("../contexts/provisioning.ts");
  // A signer lets hosts join with a token, and such hosts are never added to the directory.
  if (new FleetDir(dir).read().machines.some(({ signer }) => signer === true))
    note(`${dir} does not list hosts that have enrolled themselves. To include them, name any agent with --addr.`);
  return loadSpecifiedFleet({ ...options, fleet: dir });
}

/**
 * Returns the fleet from the first of these sources that is set, and loads the user's credentials from the environment:
 *
 * - `--fleet` or PATINA_FLEET
 * - `--addr` or PATINA_ADDR
 * - PATINA_CONTEXT
 * - the local fleet that `npm start` runs in this directory
 * - the context selected with `patina context`
 */
export async function loadSpecifiedFleet(options: FleetOptions): Promise<Fleet | undefined> {
  const { fleet, addr } = options;
  const context = fleet === undefined && addr === undefined ? selectedContext(hasLocalFleet()) : undefined;
  const agentUrl = fleet === undefined ? (addr ?? context?.url) : undefined;
  if (fleet === undefined && agentUrl === undefined && !hasLocalFleet()) return undefined;
  const region = options.worksAtRouters === true ? undefined : options.region;
  const selected = options.global === true ? GLOBAL_CLUSTER : region;
  const found = agentUrl === undefined ? await fleetInFiles(fleet) : await discoverFleet(agentUrl, selected);
  if (agentUrl === undefined) bindTokenForListedFleet(found, selected);
  const location = agentUrl ?? resolve(fleet ?? DEFAULT_DIR);
  setTargetFleet(context === undefined ? location : `${context.name} (${location})`);
  useCaller(found, process.env, agentUrl);
  rememberEntryAgent(found); // If the command uses a tunnel, later errors can say why other agents are out of reach.
  const keyFile = process.env["PATINA_CHECKPOINT_KEY_FILE"];
  if (agentUrl === undefined) return { ...found, checkpoint_key_file: keyFile ?? found.checkpoint_key_file };
  // Agents do not reveal the checkpoint key, so a discovered fleet gets it from the operator's local files.
  return withStoreKeyAndFallback(await findStoreBesideCerts(process.env["PATINA_IDENTITY"], found), found, keyFile);
}

export function parseSecondsOption(text: string): number {
  const number = Number(text);
  if (text.trim() !== "" && number >= 0 && Number.isFinite(number)) return number;
  throw new InvalidArgumentError("It must be a number of seconds.");
}

/** An option parser that collects the values of a repeatable flag. */
export function collect(value: string, all: readonly string[] = []): string[] {
  return [...all, value];
}

export function parseDurationOption(text: string): number {
  const ms = durationMs(text);
  if (ms === undefined) throw new InvalidArgumentError("Write a time such as 30s or 10m.");
  return ms;
}

export interface ClusterOptions extends CommonOptions {
  readonly region?: string;
  readonly global?: boolean;
}

export function withCluster(command: Command): Command {
  return withCommon(command)
    .option("--region <region>", "the region to work on")
    .option("--global", "select the global tier instead of a region");
}

export function clusterOf({ region, global }: ClusterOptions): string {
  // `--global` may be combined with `--region global`, but with no other region.
  if (global === true && (region ?? GLOBAL_CLUSTER) === GLOBAL_CLUSTER) return GLOBAL_CLUSTER;
  if (region !== undefined && global !== true) return region;
  throw new AppError("bad-request", "name one cluster: --region REGION, or --global");
}
