/** Options that several commands share. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Fleet, GLOBAL_CLUSTER, hasLocalFleet, noteEntrance, useCaller } from "@patina/operator";
import { type Command, InvalidArgumentError, Option } from "commander";
import { contextUrl } from "../contexts/contexts.js";
import { discoverFleet } from "../contexts/discover.js";
import { fleetInFiles, storeBeside, withStoreOf } from "../contexts/fleet-files.js";
import { note, type OutputFormat } from "../output.js";
import { outputOption } from "./output-option.js";

export interface CommonOptions {
  readonly fleet?: string;
  readonly addr?: string;
  readonly output: OutputFormat;
}

/** Adds `--fleet FILE`, `--addr URL` and `-o table|json`. */
export function withCommon(command: Command): Command {
  return command
    .addOption(
      new Option("--fleet <file>", "a file that lists the fleet's agents, or the directory of `patina fleet`").env(
        "PATINA_FLEET",
      ),
    )
    .addOption(new Option("--addr <url>", "any agent of the fleet; the others are found through it").env("PATINA_ADDR"))
    .addOption(outputOption());
}

/** The fleet that a command works on: the named one, or else that of the fleet's directory. Throws `fleet-unknown` without either. */
export async function fleetOf(options: CommonOptions): Promise<Fleet> {
  const found = await operatorsFleet(options);
  if (found === undefined) throw (await import("../contexts/host-fleet.js")).notThroughSockets();
  return found;
}

/** Like `fleetOf`, for a command that changes nothing. Its last choice is to read through the sockets of this host's agents. */
export async function fleetToRead(options: CommonOptions): Promise<Fleet> {
  const found = await operatorsFleet(options);
  return found ?? (await import("../contexts/host-fleet.js")).fleetOfHost();
}

async function operatorsFleet(
  options: CommonOptions & { readonly global?: boolean; readonly region?: string },
): Promise<Fleet | undefined> {
  const found = (await namedFleet(options)) ?? (await fleetOfDirectory(options));
  // Some commands would only print an empty table, and others work on the store while all routers are lost.
  if (found?.global.length === 0 && (options.global === true || options.region === GLOBAL_CLUSTER))
    note(
      "--global refers to the routers, and none is known. `patina fleet add NAME --address HOST --global` adds one.",
    );
  return found;
}

async function fleetOfDirectory(options: CommonOptions & { readonly dir?: string }): Promise<Fleet | undefined> {
  const dir = options.dir ?? process.env["PATINA_FLEET_DIR"] ?? "patina-fleet";
  if (!existsSync(join(dir, "fleet.json"))) return undefined;
  const { FleetDir } = await import("@patina/provisioning"); // Large, and most commands do without it.
  if (new FleetDir(dir).read().machines.some(({ signer }) => signer === true))
    note(`${dir} does not list hosts that have enrolled themselves. To include them, name any agent with --addr.`);
  return namedFleet({ ...options, fleet: dir });
}

/**
 * The fleet of `--fleet` or PATINA_FLEET, of `--addr` or PATINA_ADDR, of PATINA_CONTEXT, the one that `npm start` runs in this directory, or
 * that of the chosen context. Also lets the command's clients use the credentials in the environment.
 */
export async function namedFleet({ fleet, addr }: CommonOptions): Promise<Fleet | undefined> {
  const named = fleet === undefined ? (addr ?? contextUrl(hasLocalFleet())) : undefined;
  if (fleet === undefined && named === undefined && !hasLocalFleet()) return undefined;
  const found = named === undefined ? await fleetInFiles(fleet) : await discoverFleet(named);
  useCaller(found, process.env);
  noteEntrance(found);
  const keyFile = process.env["PATINA_CHECKPOINT_KEY_FILE"];
  if (named === undefined) return { ...found, checkpoint_key_file: keyFile ?? found.checkpoint_key_file };
  return withStoreOf(await storeBeside(process.env["PATINA_IDENTITY"], found), found, keyFile);
}

export function secondsIn(text: string): number {
  const number = Number(text);
  if (text.trim() !== "" && number >= 0 && Number.isFinite(number)) return number;
  throw new InvalidArgumentError("It is a number of seconds.");
}

/** For a flag that may be repeated. */
export function collect(value: string, all: readonly string[] = []): string[] {
  return [...all, value];
}
