/** Reads a fleet from files: a list of its agents, or the directory of `patina fleet init`. Neither needs a running agent. */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type Fleet, readFleet } from "@patina/operator";
import { readJsonFile } from "@patina/system";

/** Without `path`: the fleet of `npm start`. Throws like `readFleet`. */
export async function fleetInFiles(path: string | undefined): Promise<Fleet> {
  if (path === undefined) return readFleet();
  const file = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true ? join(path, "fleet.json") : path;
  const isPlan =
    basename(file) === "fleet.json" &&
    existsSync(file) &&
    "machines" in Object(readJsonFile(file, { code: "config-invalid" }));
  if (!isPlan) return readFleet(file);
  const { FleetDir } = await import("@patina/provisioning"); // Large, and most commands do without it.
  return new FleetDir(dirname(file)).agents();
}

/** The store's key in the fleet's directory that has these certificates, if that directory names the store which the agents use. */
export function keyFileBeside(identity: string | undefined, { checkpoints }: Fleet): string | undefined {
  if (identity === undefined || checkpoints === undefined) return undefined;
  const [key, plan] = [join(identity, "../checkpoint-key.json"), join(identity, "../fleet.json")];
  if (!existsSync(key) || !existsSync(plan)) return undefined;
  const { checkpoints: named } = Object(readJsonFile(plan, { code: "config-invalid" })) as { checkpoints?: unknown };
  return named === checkpoints ? key : undefined;
}
