/** Defines `--region NAME` and `--global`, with which a user selects a cluster. */
import { AppError } from "@patina/base";
import { type Command, InvalidArgumentError, Option } from "commander";

/** This repeats `GLOBAL_CLUSTER`, because importing it would make every command load @patina/operator. */
const GLOBAL = "global";

interface RegionFlags {
  readonly region?: string;
  readonly global?: boolean;
}

interface RegionUse {
  readonly help?: string;
  /** Adds `--global`. */
  readonly orGlobal?: boolean;
  readonly isOptional?: boolean;
}

/** Defines `--global` as a shorthand for `--region global`, so that an action only has to read `region`. */
export function globalOption(): Option {
  return new Option("--global", "select the global tier instead of a region").implies({ region: GLOBAL });
}

/** Adds `--region`. Unless it is optional, the action runs only if the user has selected a cluster. */
export function withRegion(command: Command, use: RegionUse = {}): Command {
  const { help = "the region to work on", orGlobal = false, isOptional = false } = use;
  command.option("--region <region>", help);
  if (orGlobal) command.addOption(globalOption());
  return command.hook("preAction", () => {
    if (!isOptional && command.opts<RegionFlags>().region === undefined) throw missingRegionError(orGlobal);
  });
}

/**
 * Like `withRegion`, for a command that takes several regions. The regions are optional if any of the options in
 * `unless` is given.
 */
export function withRegions(command: Command, help: string, unless: readonly string[] = []): Command {
  return command.option("--region <region...>", help).hook("preAction", () => {
    if (unless.some((name) => command.getOptionValue(name) !== undefined)) return;
    if (command.opts<RegionFlags>().region === undefined) throw missingRegionError(false);
  });
}

/** Passes the region of `withRegion` to an action as its first parameter. */
export function passRegionTo<Rest extends unknown[]>(
  action: (region: string, ...rest: Rest) => Promise<void>,
): (this: Command, ...rest: Rest) => Promise<void> {
  return async function (...rest) {
    await action(this.opts<{ region: string }>().region, ...rest);
  };
}

/**
 * Rejects a command line that selects two different clusters. Commander would silently keep the last `--region`, so the
 * command could change a region that the user did not mean.
 */
export function refuseTwoRegions(command: Command): void {
  const option = command.options.find(({ long, variadic }) => long === "--region" && !variadic);
  if (option === undefined) return;
  option.argParser((region: string, before: string | undefined) => {
    if (before !== undefined && before !== region)
      throw new InvalidArgumentError(`The command already names ${before}. Name one region.`);
    return region;
  });
  command.hook("preAction", () => {
    const { region = GLOBAL, global } = command.opts<RegionFlags>();
    if (global === true && region !== GLOBAL)
      throw new AppError("bad-request", `--region ${region} and --global exclude each other`, {
        hint: "Use only one of them.",
      });
  });
}

export function missingRegionError(orGlobal: boolean): AppError {
  return new AppError("bad-request", "the region is missing", {
    hint: `Add --region REGION${orGlobal ? ", or --global" : ""}.`,
  });
}
