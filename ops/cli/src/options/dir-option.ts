/**
 * Defines the options of commands that use the fleet directory. The options have their own module so that defining a
 * command does not load the code that generates keys.
 */
import { type Command, InvalidArgumentError, Option } from "commander";

export function withDir(command: Command): Command {
  const text = "the fleet directory, which holds the fleet's keys; keep it on your workstation, and back it up";
  return command.addOption(new Option("--dir <dir>", text).env("PATINA_FLEET_DIR").default("patina-fleet"));
}

export function withJoinBundleOptions(command: Command): Command {
  return withSsh(
    withDir(command).option(
      "--out <dir>",
      "the directory to write join bundles to, as CLUSTER/NAME.machine",
      "machines",
    ),
  );
}

export function withSsh(command: Command): Command {
  return command
    .option("--ssh", "run `patina join FILE` on each host over SSH, instead of saving its join bundle locally")
    .addOption(
      new Option("--ssh-user <name>", "like --ssh, but log in as this user and use sudo (default: root)")
        .argParser(userName)
        .implies({
          ssh: true,
        }),
    );
}

export function userName(text: string): string {
  if (text.trim() === "") throw new InvalidArgumentError("Write the name of a user, such as admin.");
  return text;
}

export function withLocations(command: Command): Command {
  return command.option(
    "--location <region=lat,lon...>",
    "the coordinates of regions, used by `--near` and the dashboard's map",
    [],
  );
}
