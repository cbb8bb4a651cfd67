/**
 * Defines `patina region add`, which adds a region to the operator's fleet directory. The implementation is in
 * `fleet-init.ts`. It is imported on demand, so that the other `region` commands do not load the code that generates
 * keys.
 */
import type { Command } from "commander";
import { withDir, withLocations } from "./dir-option.js";
import type { InitFlags } from "./fleet-init.js";
import { withRegions } from "./region-option.js";

export function addRegionAdd(region: Command): void {
  const command = region
    .command("add")
    .description("add a region with its own CA to the fleet directory, or bring back a retired region");
  withLocations(withDir(withRegions(command, "the new region (repeatable)"))).action(async (flags: InitFlags) =>
    (await import("./fleet-init.js")).addRegions(flags),
  );
}
